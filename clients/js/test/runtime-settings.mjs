// Prints the URL and the token that a client would use, or its error. It connects to nothing.
import process from "node:process";
import { Cluster } from "../mpreg.mjs";

const [url, assignedToken] = process.argv.slice(2);
if (assignedToken) process.env.MPREG_TOKEN = assignedToken;
const { config } = new Cluster(url || undefined).connection;
console.log(await config.target().then(({ urls, token }) => `${urls} ${token}`, (error) => error.message));
