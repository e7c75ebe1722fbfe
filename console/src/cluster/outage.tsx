import type { Outage } from "#gen/admin_service_pb.js";
import { Sentence, Time } from "../parts/text.js";

export const OutageText = ({ outage: { message, lastSeenTime } }: { outage: Outage }) => (
  <span>
    <Sentence text={message} />
    {lastSeenTime && (
      <>
        {" "}
        Last seen: <Time at={lastSeenTime} />
      </>
    )}
  </span>
);
