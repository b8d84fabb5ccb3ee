// The page: it connects to the node that it came from, with a token if the node asks for one.

import { Cluster, codes } from "./mpreg.mjs";
import { composeConsole } from "./compose.mjs";
import { callConsole, cancel, runConsole } from "./console.mjs";
import { el, show } from "./dom.mjs";
import { requestList } from "./requests.mjs";
import { decode, parseFragment } from "./scope.mjs";
import { View } from "./view.mjs";
import { Watch } from "./watch.mjs";

const at = (id) => document.getElementById(id);
const here = new URL(".", location.href.split("#")[0]);
const overview = new View();
let watch, cluster;
let behind = ""; // the place in the overview that a form covers
let opened = ""; // the place of that form

/** Shows the cluster, or asks for a token. Only this module's variables have the token. */
async function connect(token) {
  const candidate = new Cluster(new URL(here.href.replace(/^http/, "ws")).href, { token });
  const failure = await candidate.with({ timeout: 5000 }).call("mpreg.functions").then(() => undefined, (e) => e);
  if (failure?.code === codes.unauthenticated) {
    candidate.close();
    askForToken(token === undefined ? "" : failure.message);
    return;
  }
  at("login").hidden = true;
  at("token").value = "";
  cluster = candidate;
  watch = new Watch(cluster, () => polled(token));
  watch.run();
  openConsole();
}

function askForToken(refusal) {
  at("refusal").textContent = refusal;
  at("overview").hidden = at("notice").hidden = at("compose").hidden = at("requests").hidden = true;
  at("login").hidden = false;
  at("token").select();
}

const route = () => {
  const [view, ...rest] = location.hash.slice(1).split("/");
  return { view, name: decode(rest.join("/")) };
};

async function polled(token) {
  if (!watch.failure || watch.failure.code === codes.permissionDenied) await overview.record(watch, token);
  if (watch) draw(); // a redraw meanwhile may have asked for a new token
}

function draw() {
  const { failure, entry } = watch;
  if (failure?.code === codes.unauthenticated) { // the token counts no more
    watch.stop();
    cluster.close();
    watch = cluster = undefined;
    at("console").close();
    askForToken(failure.message);
    return;
  }
  const blind = failure?.code === codes.permissionDenied;
  at("compose").hidden = failure !== undefined && !blind;
  at("requests").hidden = failure !== undefined;
  if (failure) explain(failure);
  else if (!at("notice").hidden) at("notice").hidden = true;
  show(at("connection"), el("span", { class: `state ${failure && !blind ? "dead" : "alive"}` }, failure ? (blind ? "connected" : "no response") : entry.name));
  if (!entry && !blind) return;
  show(at("cluster"), watch.status(entry?.id)?.cluster_id ?? "");
  at("overview").hidden = false;
  at("overview").classList.toggle("stale", failure !== undefined && !blind);
  overview.draw(watch, parseFragment(behind));
}

const websocketHint = "The node responds to HTTP, but the websocket does not open. If there is a proxy, it must forward the headers " +
  `Upgrade and Connection. It must also keep the header Host, unless MPREG_ALLOWED_ORIGINS lists ${location.origin}. Retrying.`;

/** Says why the cluster can't be shown. A browser hides why a websocket was refused, so the same is asked by HTTP. */
async function explain(failure) {
  let text = failure.message;
  if (failure.code === codes.unavailable) {
    const answer = await fetch(new URL("call/echo", here), { method: "POST", body: "[1]" }).then((r) => r.json(), () => undefined);
    if (answer?.error && answer.error.code !== codes.unauthenticated) text = answer.error.message;
    else if (answer === 1 || answer?.error) text = websocketHint;
    else text = "The node is not responding. Retrying.";
  }
  if (failure.code === codes.permissionDenied) text = `Only functions are shown, because you are not allowed to list nodes: ${text}. Reload the page to try again.`;
  at("notice").textContent = text;
  at("notice").hidden = false;
}

function openConsole() {
  const { view, name } = route();
  const dialog = at("console");
  const nodes = () => watch?.members ?? [];
  const signal = cancel();
  const forms = {
    call: () => callConsole(cluster, nodes, name),
    compose: () => composeConsole(cluster, nodes),
    run: () => runConsole(cluster, nodes),
    requests: () => requestList(watch, signal),
  };
  if (!Object.hasOwn(forms, view)) {
    if (behind !== location.hash && history.state === null) scrollTo(0, 0); // Back and Forward restore the position
    behind = location.hash;
    history.replaceState("visited", "");
    dialog.close();
    return;
  }
  if (!cluster) return; // until there is a token
  opened = location.hash;
  dialog.replaceChildren(forms[view]());
  if (!dialog.open) dialog.showModal();
}

at("login").addEventListener("submit", (e) => {
  e.preventDefault();
  connect(at("token").value.trim());
});
at("filter").addEventListener("input", () => watch && draw());
at("console").addEventListener("close", () => {
  if (at("console").open || location.hash !== opened) return; // the event comes late: another form has opened, or is about to
  cancel();
  at("console").replaceChildren();
  history.replaceState("visited", "", behind || "#");
});
// Only a press beside the form closes it. A click on its empty parts, or a selection that ends outside, loses nothing.
at("console").addEventListener("mousedown", (e) => { if (e.target === at("console") && e.offsetX < 0) at("console").close(); });
addEventListener("popstate", () => { // unlike hashchange, it comes before the scroll position is restored
  const before = behind;
  openConsole();
  if (watch) draw();
  if (behind !== before) at("overview").focus({ preventScroll: true });
});
connect();
