import type { Outage } from "#gen/admin_service_pb.js";
import { visible } from "../parts/format.js";
import { Time } from "../parts/text.js";

export const OutageText = ({ outage: { message, lastSeenTime } }: { outage: Outage }) => (
  <span>
    {visible(message)}
    {lastSeenTime && (
      <>
        {" "}
        Last seen: <Time at={lastSeenTime} />
      </>
    )}
  </span>
);
