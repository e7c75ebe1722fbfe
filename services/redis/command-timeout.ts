import { Command } from "ioredis";

/** A timeout runs out in this many steps, each in another turn of the event loop. */
const STEPS = 8;

const { setTimeout: setLastStep } = Command.prototype;

/**
 * Keeps a busy replica from taking Redis for silent. Node runs timers before it reads sockets, so after a long turn of
 * the event loop, as when thousands of calls arrive, a command would time out although its answer is there. Here such a
 * turn uses up only one step. ioredis has no option for it, so this sets a private field of the pinned version.
 */
export function timeCommandsInSteps(): void {
  Command.prototype.setTimeout = function (this: Command, ms: number): void {
    const command = this as unknown as { _commandTimeoutTimer: NodeJS.Timeout | undefined };
    let steps = 1;
    command._commandTimeoutTimer ??= setTimeout(() => {
      if (++steps < STEPS) return void command._commandTimeoutTimer?.refresh();
      command._commandTimeoutTimer = undefined;
      setLastStep.call(this, ms / STEPS);
    }, ms / STEPS);
  };
}
