// Sends as many requests as its second argument says, and prints each outcome as a line of JSON.
import { Cluster, Keywords } from "../../../clients/js/mpreg.mjs";

const [url, count] = process.argv.slice(2);
const cluster = new Cluster(url);
for (let i = 0; i < Number(count); i++) {
  const request = cluster.request();
  request.add("f", "text", { "a/b": [request.add("g", 1.5), null] }, new Keywords({ key: request.add("g").field("part", 0) }));
  try {
    const message = await cluster.execute(request.message());
    console.log(JSON.stringify({ r: message }, (_, v) => (typeof v === "bigint" ? Number(v) : v)));
  } catch ({ code, message, details }) {
    console.log(JSON.stringify({ error: { code, message, details } }));
  }
}
cluster.close();
