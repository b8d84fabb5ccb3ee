// A request of several commands, put together from the forms of their functions.

import { failure, heading, offerSelect, requestRunner, runConsole } from "./console.mjs";
import { el } from "./dom.mjs";
import { argumentForm, labelled } from "./form.mjs";
import { formatJSON } from "./json.mjs";

/** Returns the form of a request. nodes returns the members of the cluster. */
export function composeConsole(cluster, nodes) {
  const view = cluster.with({ timeout: 5000 });
  const commands = []; // each may use the results of those before it, so there is no cycle
  const list = el("div", { class: "commands" });
  const problem = el("div");
  const names = el("datalist", { id: "function-names" });
  view.call("mpreg.functions").then(
    (all) => names.append(...[...new Set([...all.map((f) => f.name), "echo", "echos"])].map((value) => el("option", { value }))),
    (e) => problem.replaceChildren(failure(e)),
  );

  const add = async () => {
    const fun = next.value.trim();
    try {
      if (fun === "") throw new Error("Name a function.");
      const offers = await view.call("mpreg.describe", fun);
      const command = commandForm(fun, offers, commands);
      commands.push(command);
      list.append(command.element);
      problem.replaceChildren();
      next.value = "";
      remove.hidden = false;
      command.element.querySelector("input, textarea, select")?.focus();
    } catch (e) {
      problem.replaceChildren(failure({ message: e.message })); // that mpreg.describe ran says nothing here
    }
  };
  const next = el("input", {
    id: "next", list: names.id, autocomplete: "off", spellcheck: "false", autofocus: true,
    keydown: (e) => {
      if (e.key !== "Enter" || e.ctrlKey || e.metaKey) return;
      e.preventDefault(); // it would run the request
      add();
    },
  });
  const remove = el("button", {
    type: "button", hidden: true,
    click: () => {
      commands.pop().element.remove();
      remove.hidden = commands.length === 0;
      next.focus();
    },
  }, "Remove last");

  const read = () => {
    if (commands.length === 0) throw new Error("Add a command first.");
    const request = cluster.request();
    for (const command of commands) command.addTo(request);
    return request.message();
  };
  const edit = () => {
    place.replaceChildren(runConsole(cluster, nodes, commands.length > 0 ? asText(read()) : undefined));
    place.querySelector("textarea").focus();
  };
  const adder = el("div", { class: "options" }, labelled("Function", "for the next command", next), names,
    el("button", { type: "button", click: add }, "Add"), remove);
  const place = el("div", {}, heading("Run a request"),
    el("p", { class: "hint" }, "A command can use the results of the commands above it, and starts when they are ready."),
    requestRunner(cluster, nodes, [list, adder, problem], read, { "Edit as JSON": edit }));
  return place;
}

// commandForm returns {element, title, result, addTo}. addTo sets result, which later commands put into their arguments.
function commandForm(fun, offers, before) {
  const earlier = [...before];
  const title = `${earlier.length + 1}. ${fun}`;
  const locs = offerSelect(offers);
  const fields = el("div", { class: "commands" });
  let args, signature;
  const fill = () => {
    const offer = offers[locs.value];
    if (offer.signature === signature) return; // what was typed stays
    signature = offer.signature;
    args = argumentForm(offer, earlier);
    fields.replaceChildren(...args.element);
  };
  locs.addEventListener("change", fill);
  fill();
  return {
    title,
    element: el("fieldset", {}, el("legend", {}, title), fields, offers.length > 1 ? labelled("Locs", "", locs) : null),
    addTo(request) {
      try {
        this.result = request.addAt(offers[locs.value].locs, fun, ...args.read());
      } catch (e) {
        throw new Error(`${title}: ${e.message}`);
      }
    },
  };
}

// asText returns a request as mpreg run takes it, with a line for each command.
function asText({ cmds, refs }) {
  const filled = (command) => Object.fromEntries(Object.entries(command).filter(([, value]) => Object.keys(value).length > 0));
  return `{"refs": "${refs}", "cmds": [\n${cmds.map((c) => `  ${formatJSON(filled(c))}`).join(",\n")}\n]}`;
}
