// Derives the types of calls from the paths that openapi-typescript generates from a node's OpenAPI document.
// Without such paths, any name and any arguments are allowed.
import type { Keywords } from "./request.js";

/** The functions of a cluster. */
export type FunctionName<Paths> = unknown extends Paths ? string : keyof Routes<Paths> & string;

/** The arguments of a function. Placeholder may stand for any value in them. */
export type ArgumentsOf<Paths, Name, Placeholder = never> = unknown extends Paths
  ? unknown[]
  : Extract<ArgumentForms<BodyOf<RouteOf<Paths, Name>>, Placeholder, UploadOf<RouteOf<Paths, Name>>>, unknown[]>;

/** The result of a function, or Stated for a client without types. */
export type ResultOf<Paths, Name, Stated> = unknown extends Paths
  ? Stated
  : ResponseOf<RouteOf<Paths, Name>> extends { "application/json": infer Result } ? Result : never;

/** An item of a function's stream. A single result is the only item. */
export type ItemOf<Paths, Name, Stated> = unknown extends Paths
  ? Stated
  : ResponseOf<RouteOf<Paths, Name>> extends { "application/x-ndjson": infer Item } ? Item : ResultOf<Paths, Name, Stated>;

type Routes<Paths> = { [Path in keyof Paths as Path extends `/call/${infer Name}` ? Unescaped<Name> : never]: Paths[Path] };

type RouteOf<Paths, Name> = Routes<Paths>[Name & keyof Routes<Paths>];

/** Types cannot decode UTF-8, so a name that is not ASCII becomes never. */
type Unescaped<Text> = Text extends `${infer Before}%${infer High}${infer Low}${infer After}`
  ? `${Before}${PathEscapes[`${High}${Low}` & keyof PathEscapes]}${Unescaped<After> & string}`
  : Text;

interface PathEscapes {
  "20": " "; "21": "!"; "22": '"'; "23": "#"; "25": "%"; "27": "'"; "28": "("; "29": ")"; "2A": "*"; "2C": ","; "2F": "/";
  "3B": ";"; "3C": "<"; "3E": ">"; "3F": "?"; "5B": "["; "5C": "\\"; "5D": "]"; "5E": "^"; "60": "`"; "7B": "{"; "7C": "|"; "7D": "}";
}

type BodyOf<Route> = Route extends { post: { requestBody?: { content: { "application/json": infer Body } } } } ? Body : never;

type ResponseOf<Route> = Route extends { post: { responses: { 200: { content: infer Content } } } } ? Content : never;

/** What a function's input stream accepts, or never if it has none. */
type UploadOf<Route> = Route extends { put: { requestBody?: { content: infer Content } } }
  ? (Content extends { "application/x-ndjson": infer Item } ? StreamOf<Sendable<Item, never>> : never)
    | (Content extends { "application/octet-stream": unknown } ? StreamOf<SendableBytes> | SendableBytes | { stream(): unknown } : never)
  : never;

type StreamOf<Item> = AsyncIterable<Item> | Iterator<Item> | { getReader(): unknown };

type SendableBytes = ArrayBuffer | ArrayBufferView;

/** A body is a union of lists, for positional arguments, and of objects, for keywords. */
type ArgumentForms<Body, Placeholder, Upload, List = Extract<Body, unknown[]>, Named = Exclude<Body, unknown[]>> =
  | (true extends NeedsNoKeyword<List, Named> ? Positional<List, Placeholder, Upload> : never)
  | WithFields<List, Placeholder, Upload>
  | (Named extends object
    ? [Keywords<Sendable<Named, Placeholder> & object>] | Mixed<Prefixes<List>, List, Named, Placeholder, Upload>
    : never);

type Mixed<Given, List, Named, Placeholder, Upload> = Given extends unknown[]
  ? [...Positional<Given, Placeholder, Upload>, Keywords<Sendable<StillNeeded<Named, Given, List>, Placeholder> & object>]
  : never;

/** Includes true if some list of arguments is enough. The fields of a Go function's only parameter are no further ones. */
type NeedsNoKeyword<List, Named, Lists = List> = [Named] extends [never] ? true
  : Named extends unknown
    ? List extends [Named] ? true : number extends (List & unknown[])["length"] ? true : IsOptional<StillNeeded<Named, List, Lists>>
    : never;

type IsOptional<T> = T extends unknown ? ([RequiredKeys<T>] extends [never] ? true : false) : never;

/**
 * The keywords after the arguments Given, of which each supplies a required one until they make up a whole list. The
 * document does not say which, so this is the union of all choices.
 */
type StillNeeded<Named, Given, List, Supplied extends PropertyKey = never, Taken extends unknown[] = []> =
  Given extends [infer First, ...infer Rest]
    ? Taken["length"] extends (List & unknown[])["length"] ? Without<Named, Supplied>
      : [Exclude<RequiredKeys<Named>, Supplied>] extends [never] ? Without<Named, Supplied>
        : { [Key in Exclude<RequiredKeys<Named>, Supplied>]: StillNeeded<Named, Rest, List, Supplied | Key, [...Taken, First]> }[
          Exclude<RequiredKeys<Named>, Supplied>]
    : Without<Named, Supplied>;

type RequiredKeys<T> = keyof { [Key in keyof T as Partial<Pick<T, Key>> extends Pick<T, Key> ? never : Key]: unknown };

type Without<T, Optional> = { [Key in keyof T as Exclude<Key, Optional>]: T[Key] } & Partial<T> extends infer Both
  ? { [Key in keyof Both]: Both[Key] }
  : never;

/** The document does not say which parameter takes an input stream. It is a list or, for a worker's bytes, a string. */
type Positional<List, Placeholder, Upload> = Extract<
  { [I in keyof List]: Sendable<List[I], Placeholder> | UploadFor<List[I], Upload> },
  unknown[]
>;

type UploadFor<Param, Upload> = Param extends unknown[] ? Upload : string extends Param ? (ArrayBuffer extends Upload ? Upload : never) : never;

/** The fields of a last struct can be keywords, and it can be left out if they all can. */
type WithFields<List, Placeholder, Upload> = List extends [...infer Rest, infer Last]
  ? Last extends unknown[] ? never : Last extends object
    ? [...Positional<Rest, Placeholder, Upload>, Keywords<Sendable<Last, Placeholder> & object>]
      | (Partial<Last> extends Last ? Positional<Rest, Placeholder, Upload> : never)
    : never
  : never;

type Prefixes<List> = List extends [infer First, ...infer Rest] ? [First] | [First, ...Prefixes<Rest>] : never;

/** The values whose JSON form has the type T. */
type Sendable<T, Placeholder> =
  | Placeholder
  | (T extends string ? T | (string extends T ? Date | SendableBytes : never)
    : T extends number ? T | (number extends T ? bigint : never)
    : T extends unknown[] ? { readonly [I in keyof T]: Sendable<T[I], Placeholder> } | (number[] extends T ? ArrayBufferView : never)
    : T extends object ? { [Key in keyof T]: Sendable<T[Key], Placeholder> }
    : T);
