import { AdminService, type AuditEvent, type ListAuditEventsRequest, SafefileClient } from "@safefile/client";
import type { Cleanup } from "../../support/cleanup.js";

/** A client that does not retry, and closes with the test. */
export function clientOf(cleanup: Cleanup, { address }: { address: string }, token?: string): SafefileClient {
  const client = new SafefileClient({ address, token, retry: { attemptsMax: 1 } });
  cleanup.defer(() => client.close());
  return client;
}

/** The events of all pages, oldest first. */
export async function eventsOf(
  client: SafefileClient,
  filter: Partial<Omit<ListAuditEventsRequest, "$typeName" | "$unknown">> = {},
): Promise<AuditEvent[]> {
  const events: AuditEvent[] = [];
  let pageToken = "";
  do {
    const page = await client.call(AdminService.method.listAuditEvents, { pageSize: 1_000, ...filter, pageToken });
    events.push(...page.events);
    pageToken = page.nextPageToken;
  } while (pageToken !== "");
  return events.reverse();
}

export const problemsOf = async (client: SafefileClient, anchors: string[] = []): Promise<string[]> =>
  (await client.call(AdminService.method.verifyAudit, { anchors })).problems;
