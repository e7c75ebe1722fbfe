import { RUN_SEED, sampleOf } from "../../support/seed.js";
import { SCENARIOS } from "./scenarios.js";
import { RPCS, testSweep } from "./sweep.js";

const RPC_STRIDE = 19;
/** A failure costs about as much as its RPC has calls, so an RPC with more of them runs only undisturbed here. */
const POSSIBLE_MAX = 250;
const FAILURES_MAX = 24;

// The failures that end the replica would each cost a start, and are left to the release tier.
const rpcs = sampleOf(
  RPCS.filter((rpc) => !SCENARIOS[rpc].endsReplica),
  RPC_STRIDE,
);
testSweep(rpcs, (all) => {
  const spared = all.filter(({ sparesReplica }) => sparesReplica);
  if (spared.length > POSSIBLE_MAX) return [];
  // An odd stride meets both single and lasting failures.
  const stride = Math.ceil(spared.length / FAILURES_MAX) | 1;
  return sampleOf(spared, stride, 0, Math.floor(RUN_SEED / RPC_STRIDE));
});
