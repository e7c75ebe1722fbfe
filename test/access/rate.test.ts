import assert from "node:assert/strict";
import { test } from "node:test";
import { Rate } from "../../services/admission/rate.js";
import { CallerLimitError } from "../../services/errors/index.js";

function rateOf(limit: number) {
  const clock = { nowMs: 5_000 };
  const rate = new Rate({ what: "calls a second", limit, setting: "limit" }, () => clock.nowMs);
  /** Returns how long the caller is told to wait; 0 when it is admitted. */
  const take = (amount = 1): number => {
    try {
      rate.take("caller", amount);
      return 0;
    } catch (error) {
      assert(error instanceof CallerLimitError);
      return error.facts.retryAfterMs as number;
    }
  };
  return { clock, rate, take };
}

test("a caller at ten times its rate gets the rate, and one second's worth more however long it was quiet", () => {
  for (const limit of [1, 10, 100]) {
    const { clock, take } = rateOf(limit);
    take();
    clock.nowMs += 3_600_000;
    let admitted = 0;
    for (let call = 0; call < 100 * limit; call++, clock.nowMs += 100 / limit) if (take() === 0) admitted += 1;
    assert.equal(admitted, 11 * limit - 1);
  }
});

test("an amount above the rate passes, and RetryInfo says exactly when it is paid for", () => {
  const { clock, take } = rateOf(1_000);
  assert.deepEqual([take(5_000), take()], [0, 4_001]);
  clock.nowMs += 4_000;
  assert.equal(take(), 1);
  clock.nowMs += 1;
  assert.equal(take(), 0);
});
