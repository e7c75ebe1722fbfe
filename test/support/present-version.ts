/**
 * Loaded into a replica of an earlier release (`node --import`). It makes that replica name today's version, so that a
 * test can fill its volume with today's client, which would refuse it.
 */
import { subscribe } from "node:diagnostics_channel";
import type { ServerHttp2Stream } from "node:http2";
import { VERSION_HEADERS } from "../../services/api/grpc/version-header.js";

subscribe("http2.server.stream.created", (message) => {
  const { stream } = message as { stream: ServerHttp2Stream };
  const respond = stream.respond.bind(stream);
  stream.respond = (headers, options) => respond({ ...headers, ...VERSION_HEADERS }, options);
});
