import { Metadata } from "@grpc/grpc-js";
import { VERSION } from "../../model/version.js";

/**
 * The headers that go before the first message of each answer. A client library refuses the answer of a replica that is
 * older than itself. A refusal without a message lacks them, so an unknown caller does not learn the version.
 */
export const VERSION_HEADERS = { "safefile-version": VERSION };

/** The same for grpc-js, which sends the headers of a call once, and ignores later ones. */
export const VERSION_METADATA = Metadata.fromHttp2Headers(VERSION_HEADERS);
