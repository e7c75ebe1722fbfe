/** The settings for metrics, incidents, the report and the webhook. */
import { z } from "zod";
import { addressProblem, hostAndPortOf } from "./address.js";
import { file, number, text } from "./fields.js";

export const monitoringSettings = {
  metricsListen: z
    .string()
    .refine(
      (address) => !addressProblem(address) && hostAndPortOf(address).port > 0 && !address.startsWith("unix:/"),
      "must be host:port, with a port from 1 to 65535 and an IPv6 address in brackets",
    )
    .optional()
    .describe(
      "Where the replica serves [metrics](monitoring.md#metrics-and-alerts) for Prometheus, as `host:port`. They have no TLS and no authentication. Each replica of a host needs a port of its own.",
    ),
  incidentsMax: number(
    1_000,
    10,
    100_000,
    "How many incidents the volume keeps, one file each. The oldest are removed. A listing holds all of them in memory.",
  ),
  incidentsPerMinuteMax: number(
    10,
    1,
    1_000,
    "How many incidents of one kind a replica records per minute. Further ones are only counted, so that a flood does not fill the disk.",
  ),
  reportMs: number(
    5_000,
    100,
    60_000,
    "Interval at which a replica writes its figures for [the report](monitoring.md) to the volume. A replica that is killed loses those of one interval.",
  ),
  // The schema does not validate this URL, because schema errors print the value, which may hold a token. The URL is
  // validated when the webhook is opened.
  webhookUrl: text(
    "An http or https URL that receives incidents as a [webhook](monitoring.md#the-webhook). Needs `webhookSecretFile`.",
  ),
  webhookSecretFile: file(
    "A file with the secret that signs the webhook's requests: `whsec_`, then 24 to 64 random bytes in base64. Each further line adds a signature. It is read again within 10 s of a change.",
  ),
  webhookRetryMs: number(
    5_000,
    10,
    300_000,
    "The pause after the first failed request of the webhook. It doubles with each further one, up to 5 minutes.",
  ),
};
