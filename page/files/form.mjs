// A form for the arguments of a function, made of its JSON Schemas.

import { el } from "./dom.mjs";
import { formatJSON, parseJSON } from "./json.mjs";
import { Keywords } from "./mpreg.mjs";

const typeOf = (schema) => [schema?.type ?? schema?.anyOf?.flatMap((s) => s.type ?? "any") ?? []].flat().filter((t) => t !== "null");
// The structs that have several places in a schema are described in its $defs.
const fieldsOf = (schema, defs) => Object.entries((defs?.[schema?.$ref?.split("/").at(-1)] ?? schema)?.properties ?? {});
const withDefault = (type, schema) => [type, (schema?.default ?? null) === null ? "" : `default ${formatJSON(schema.default)}`].filter(Boolean).join(", ");

/**
 * Returns {element, read}: read returns the arguments, and throws an Error that says what is wrong. earlier are the
 * commands of a request whose results may be arguments: [{title, result}].
 */
export function argumentForm({ params, variadic, keywords, signature, worker }, earlier = []) {
  const argument = (name, ...rest) => orResult(name, field(name, ...rest), earlier);
  const fields = [];
  const types = worker ? params.map((schema) => typeOf(schema).join(" or ")) : /^\((.*?)\)(?: |$)/.exec(signature)?.[1].split(", ") ?? [];
  const positional = (keywords && !worker ? params.slice(0, variadic ? undefined : -1) : params).slice(0, variadic ? -1 : undefined);
  const offered = fieldsOf(keywords, keywords?.$defs).filter(([name]) => !worker || !positional.some((p) => p?.title === name));
  positional.forEach((schema, i) => {
    fields.push(argument(((worker || schema?.["x-keyword"]) && schema?.title) || `args[${i}]`, withDefault(types.length === params.length ? types[i] : "", schema), schema, schema?.default === undefined));
  });
  const restName = !worker && params.at(-1)?.["x-keyword"] && params.at(-1).title;
  if (variadic) fields.push(jsonField(restName || (positional.length > 0 ? "More arguments" : "Arguments"), "a JSON array", "[]"));
  const appended = variadic ? earlier.map(appendedResult) : [];
  const named = offered.map(([name, schema]) => [name, argument(name, withDefault(typeOf(schema).join(" or "), schema), schema, Boolean(worker && keywords.required?.includes(name)))]);
  const open = keywords && (worker ? keywords.additionalProperties !== false : offered.length === 0) ? jsonField("Keyword arguments", "a JSON object", "{}") : undefined;
  const read = () => {
    const args = positional.map((_, i) => fields[i].read());
    if (variadic) {
      const more = fields.at(-1).read() ?? [];
      if (!Array.isArray(more)) throw new Error("The arguments must be an array, such as [1, 2].");
      args.push(...more, ...appended.flatMap((f) => f.read()));
    }
    while (args.length > 0 && args.at(-1) === undefined) args.pop(); // these may be left out
    args.forEach((value, i) => { if (value === undefined) args[i] = positional[i].default; });
    const given = Object.fromEntries(named.map(([name, f]) => [name, f.read()]).filter(([, value]) => value !== undefined));
    Object.assign(given, open?.read());
    if (Object.keys(given).length > 0) args.push(new Keywords(given));
    return args;
  };
  return { element: [fields, appended, named.map(([, f]) => f), open ?? []].flat().map((f) => f.element), read };
}

// orResult lets the result of an earlier command, or a part of it, take the place of what is typed into a field.
function orResult(name, typed, earlier) {
  if (earlier.length === 0) return typed;
  const path = el("input", { type: "text", autocomplete: "off", spellcheck: "false", placeholder: "all, or a part: items/0/id" });
  const part = labelled(name, "of the result", path);
  part.hidden = true;
  const source = el("select", {
    "aria-label": `Where ${name} comes from`,
    change: () => {
      part.hidden = source.value === "";
      typed.element.hidden = !part.hidden;
    },
  }, el("option", { value: "" }, "this value"), earlier.map((c, i) => el("option", { value: i }, `result of ${c.title}`)));
  return {
    element: el("div", { class: "argument" }, typed.element, part, source),
    read: () => (source.value === "" ? typed.read() : earlier[source.value].result.field(...path.value.trim().split("/").filter(Boolean))),
  };
}

// appendedResult lets the result of an earlier command be a further argument of a variadic function.
function appendedResult(command) {
  const box = el("input", { type: "checkbox" });
  return { element: el("label", { class: "check" }, box, `and the result of ${command.title}`), read: () => (box.checked ? [command.result] : []) };
}

// field returns an input for a value with this schema. One that is not required may stay empty.
function field(name, type, schema, required) {
  const [kind, ...others] = typeOf(schema);
  if (schema?.enum) return choice(name, type, schema.enum, required);
  if (kind === "boolean" && others.length === 0) return choice(name, type, [false, true], required);
  if (kind === "string" && others.length === 0) {
    const input = el("input", { type: "text", autocomplete: "off", spellcheck: "false" });
    return { element: labelled(name, type, input), read: () => (input.value === "" && !required ? undefined : input.value) };
  }
  if ((kind === "integer" || kind === "number") && others.length === 0) {
    const input = el("input", { type: "text", inputmode: "decimal", autocomplete: "off" });
    return { element: labelled(name, type, input), read: () => json(name, input, required) };
  }
  return jsonField(name, type ? `${type}, in JSON` : "in JSON", required ? sample(schema) : "", required);
}

function choice(name, type, values, required) {
  const select = el("select", {}, required ? null : el("option", { value: "" }, "not given"),
    values.map((v) => el("option", { value: formatJSON(v) }, String(v))));
  return { element: labelled(name, type, select), read: () => (select.value === "" ? undefined : parseJSON(select.value)) };
}

function jsonField(name, type, text, required = false) {
  const area = el("textarea", { rows: Math.min(Math.max(text.split("\n").length, 1), 12), spellcheck: "false" });
  area.value = text;
  return { element: labelled(name, type, area), read: () => json(name, area, required) };
}

export function labelled(name, note, input) {
  return el("label", {}, el("span", {}, el("b", {}, name), note ? ` ${note}` : ""), input);
}

function json(name, input, required) {
  const text = input.value.trim();
  if (text === "" && !required) return undefined;
  try {
    return parseJSON(text);
  } catch (e) {
    input.focus();
    throw new Error(text === "" ? `${name} is missing.` : `${name} is not valid JSON: ${e.message}`);
  }
}

/** Returns JSON text that shows the shape of a value with this schema. */
function sample(schema) {
  const value = (s, depth, within = []) => {
    if (s?.$ref && within.includes(s.$ref)) return null;
    if (s?.enum) return s.enum[0];
    const [kind] = typeOf(s);
    if (kind === "object") {
      return Object.fromEntries(depth > 3 ? [] : fieldsOf(s, schema.$defs).map(([key, part]) => [key, value(part, depth + 1, [...within, s.$ref])]));
    }
    return { array: [], string: "", integer: 0, number: 0, boolean: false }[kind] ?? null;
  };
  const text = formatJSON(value(schema, 0), 2);
  return text === "null" ? "" : text;
}
