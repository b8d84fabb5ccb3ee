// What runs functions: a form for one of them, and a text for requests of several commands.

import { bytes, el, time } from "./dom.mjs";
import { argumentForm, labelled } from "./form.mjs";
import { abbreviate } from "./format.mjs";
import { formatJSON, parseJSON } from "./json.mjs";
import { waterfall } from "./waterfall.mjs";

const longest = 100_000; // characters of a result that are shown
const mostItems = 1000; // of a stream

let running = new AbortController();

/** Cancels what runs here, and returns the signal that ends what runs next. */
export function cancel() {
  running.abort();
  running = new AbortController();
  return running.signal;
}

export const heading = (title, ...more) => [el("div", { class: "heading" }, el("h2", { id: "console-title" }, title),
  el("form", { method: "dialog", class: "close" }, el("button", { "aria-label": "Close" }, "✕"))), ...more];

/** Returns the form of a function. nodes returns the members of the cluster. */
export function callConsole(cluster, nodes, name) {
  const place = el("div", {}, heading(name, el("p", { class: "hint" }, "…")));
  cluster.with({ timeout: 5000 }).call("mpreg.describe", name).then(
    (offers) => place.replaceChildren(...heading(name, functionForm(cluster, nodes, name, offers))),
    (e) => place.replaceChildren(...heading(name, failure(e))),
  );
  return place;
}

/** Returns a select whose value is an index into offers. Versions at the same locs are told apart by their nodes. */
export const offerSelect = (offers) => el("select", {},
  offers.map((o, i) => el("option", { value: i }, o.locs.join(", ") || "any", o.nodes && ` (version of ${abbreviate(o.nodes)})`)));

function functionForm(cluster, nodes, name, offers) {
  const locs = offerSelect(offers);
  const node = el("select", {}, el("option", { value: "" }, "any"), nodes().filter((m) => m.state === "alive")
    .map((m) => el("option", { value: m.id }, m.name)));
  const place = el("div");
  const fill = () => {
    const offer = offers[locs.value];
    const args = argumentForm(offer);
    const run = async (settings, out) => {
      const view = cluster.with({ ...settings, at: offer.locs, node: node.value || undefined });
      const given = args.read();
      if (!offer.stream) return view.call(name, ...given);
      const items = [];
      for await (const item of view.stream(name, ...given)) {
        items.push(item);
        out.replaceChildren(el("p", { class: "hint" }, `${items.length} items`), value(items));
        if (items.length === mostItems) break;
      }
      return items;
    };
    place.replaceChildren(el("p", {}, offer.doc), el("p", { class: "code" }, `${name}${offer.signature}`),
      runner("Call", [args.element, el("div", { class: "options" }, offers.length > 1 ? labelled("Locs", "", locs) : null, labelled("Node", "", node))], run, nodes));
    place.querySelector("input, textarea, select")?.setAttribute("autofocus", "");
  };
  locs.addEventListener("change", fill);
  fill();
  return place;
}

const example = `{"refs": "strict", "cmds": [
  {"name": "a", "fun": "echo", "args": ["hello"]},
  {"name": "b", "fun": "echos", "args": [null, "world"], "refs": {"/args/0": ["a"]}}
]}`;

/** Returns the form of a request of several commands, which takes what POST /run takes. */
export function runConsole(cluster, nodes, request = example) {
  const text = el("textarea", { rows: 14, spellcheck: "false", autofocus: true });
  text.value = request;
  const read = () => {
    try {
      return parseJSON(text.value);
    } catch (e) {
      text.focus();
      throw new Error(`The request is not valid JSON: ${e.message}`);
    }
  };
  const hint = "A command's refs list the results that go into its arguments. mpreg run accepts the same JSON.";
  return el("div", {}, heading("Run a request"), el("p", { class: "hint" }, hint),
    requestRunner(cluster, nodes, [labelled("Request", "in JSON", text)], read));
}

/** Returns a form that runs the request which read returns. others are further buttons, by their texts. */
export function requestRunner(cluster, nodes, fields, read, others = {}) {
  const run = (settings, _, sends) => {
    const request = read();
    if (Array.isArray(request?.cmds)) sends(request.cmds);
    return cluster.with(settings).execute(request);
  };
  const places = async (_, out) => {
    const list = await cluster.with({ timeout: 5000 }).call("mpreg.explain", read());
    out.replaceChildren(el("table", {}, el("thead", {}, el("tr", {}, ["Command", "Node", "Why"].map((t) => el("th", {}, t)))),
      el("tbody", {}, list.map((p) => el("tr", {}, [p.command, p.node ?? "", p.after ? `${p.why}; after ${p.after.join(", ")}` : p.why].map((t) => el("td", {}, t)))))));
  };
  return runner("Run", fields, run, nodes, { "Where would it run?": places, ...others });
}

// runner returns a form with a button that runs something, and shows its outcome and how it came about.
function runner(verb, fields, run, nodes, others = {}) {
  const out = el("div", { role: "status" });
  const steps = el("div");
  const stop = el("button", { type: "button", hidden: true, click: cancel }, "Cancel");
  const start = async (action) => {
    cancel();
    const { signal } = running;
    const events = [];
    let leftOut = [];
    let cmds = [];
    const begun = performance.now();
    out.replaceChildren(el("p", { class: "hint" }, "running"));
    steps.replaceChildren();
    stop.hidden = false;
    try {
      const result = await action({ signal, onEvent: (e) => events.push(e), onLeftOut: (list) => { leftOut = list; } }, out, (sent) => { cmds = sent; });
      if (result !== undefined) out.replaceChildren(summary(events, performance.now() - begun), ...partial(leftOut), value(result));
    } catch (e) {
      out.replaceChildren(signal.aborted ? el("p", { class: "hint" }, "canceled") : failure(e));
    }
    if (events.length > 0) steps.replaceChildren(waterfall(events, nodes(), cmds));
    stop.hidden = true;
    (events.length > 0 ? steps : out).scrollIntoView({ block: "nearest" });
  };
  const form = el("form", { submit: (e) => { e.preventDefault(); start(run); } }, fields,
    el("div", { class: "actions" }, el("button", { class: "main" }, verb),
      Object.entries(others).map(([name, action]) => el("button", { type: "button", click: () => start(action) }, name)), stop));
  form.addEventListener("keydown", (e) => { if (e.key === "Enter" && (e.ctrlKey || e.metaKey)) form.requestSubmit(); });
  return el("div", {}, form, out, steps);
}

function summary(events, took) {
  const ended = events.filter((e) => e.what === "finished");
  const size = ended.reduce((n, e) => n + (e.bytes ?? 0), 0);
  return el("p", { class: "hint" }, `${time(took)} round trip, ${bytes(size)}`);
}

// partial returns a warning that names the first few fallbacks and missing shards, if there are any.
function partial(leftOut) {
  if (leftOut.length === 0) return [];
  const names = leftOut.slice(0, 5).map(({ name, loc }) => (loc ? `${name}[${loc}]` : name));
  const more = leftOut.length > names.length ? ` and ${leftOut.length - names.length} more` : "";
  return [el("p", { class: "failure" }, `Partial answer without ${names.join(", ")}${more}: ${leftOut[0].error.message}`)];
}

function value(result) {
  const text = formatJSON(result, 2);
  return el("pre", { tabindex: 0 }, text.length > longest ? `${text.slice(0, longest)}\n… ${text.length - longest} more characters` : text);
}

const ran = { no: "The function did not run.", yes: "The function ran.", maybe: "The function may have run." };

export function failure(e) {
  const { command, node } = e.details ?? {};
  const where = command === undefined ? "" : `Command ${command}${node === undefined ? "" : ` at ${node}`}. `;
  return el("div", { role: "alert" }, el("p", { class: "failure" }, e.message),
    e.code === undefined ? null : el("p", { class: "hint" }, `${where}Code ${e.code}. ${ran[e.executed] ?? ""}${e.details?.partial ? " Other commands of the request may have run." : ""}`));
}
