// Gives a Node without a WebSocket that of the package ws, as Debian installs it.
import { createRequire } from "node:module";

globalThis.WebSocket ??= createRequire("/usr/share/nodejs/")("ws").WebSocket;
