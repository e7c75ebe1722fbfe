/** The lock of `lock --run` lasts exactly as long as all that its command starts, with a terminal and without. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { after, describe, test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { startWorld } from "../support/world.js";
import { shellFor } from "./shell.js";

const cleanup = Cleanup.of({ after });
const { client, replica, volume } = await startWorld(cleanup);
const shell = await shellFor(cleanup, replica.address, volume);
const noTerminal = spawnSync("script", ["-qec", "true", "/dev/null"]).status !== 0 && "needs script of util-linux";

const HELPERS = `runs() { grep -qs '^State:.[RSD]' /proc/$(cat $1)/status; }
cat >until <<'END'
echo $$ >pid.new; mv pid.new pid
for _ in $(seq 1000); do test -e go && exit; sleep 0.02; done
END`;

for (const hasTerminal of [false, true])
  describe(hasTerminal ? "with a terminal" : "without one", { skip: hasTerminal && noTerminal, concurrency: 2 }, () => {
    /** The script has `$LOCK` for itself. `sh until` writes its id to "pid", and runs until "go" is there. */
    async function prints(name: string, script: string, expected: string): Promise<void> {
      const path = `${name}-${hasTerminal}`;
      // Without SHELL, script uses sh, and dash does not pass exported functions on.
      const start = hasTerminal ? "SHELL=$BASH script -qec 'bash case >out' /dev/null >&2" : "bash case >out";
      const { stdout, stderr } = await shell(
        `${HELPERS}\nexport LOCK=${path}; export -f await runs\ncat >case <<'END'\n${script}\nEND\n${start}; cat out`,
      );
      assert.equal(stdout, expected, stderr);
      if (name !== "killed") await client.locks.acquire(path, { lockWaitMs: 0 });
    }

    test("what the command leaves in the background keeps the lock, and the rest of a pipeline does not", () =>
      prints(
        "background",
        `{ safefile lock $LOCK --run 'sh until & echo $$ >shell; exit 3'; echo $?; } | cat &
        await 'test -s pid -a -s shell && ! runs shell'
        safefile lock $LOCK --wait 0; echo $?; touch go; wait`,
        "4\n3\n",
      ));

    test("a signal reaches the whole group, and the lock stays until its slowest member has ended", () =>
      prints(
        "signal",
        `safefile lock $LOCK --run 'sleep 30 & echo $! >other; (trap "" HUP; exec sh until) & wait' & holder=$!
        await 'test -s pid'; kill -HUP $holder; await '! runs other'
        safefile lock $LOCK --wait 0; echo $?; touch go; wait $holder; echo $?`,
        "4\n129\n",
      ));

    test("the command does not outlive a killed holder", () =>
      prints(
        "killed",
        `safefile lock $LOCK --run 'trap "" TERM; exec sh until' & holder=$!
        await 'test -s pid'; kill -KILL $holder; SECONDS=0; await '! runs pid'; echo $((SECONDS < 10))`,
        "1\n",
      ));

    test("a command that ignores SIGTERM is killed when its lock is lost", () =>
      prints(
        "lost",
        `safefile lock $LOCK --ttl 2 --run 'echo $SAFEFILE_LOCK_ID >id; trap "" TERM; sh until; echo survived' &
        await 'test -s pid'; safefile break-lock $(cat id) --reason test >&2; wait $!; echo $?; runs pid || echo ended`,
        "4\nended\n",
      ));
  });

test("the command can ask a question at the terminal", { skip: noTerminal }, async () => {
  const { stdout } = await shell(
    `{ await 'test -e asks'; echo yes; await 'test -s answer'; } |
      script -qec "safefile lock asking --run 'touch asks; head -n 1 </dev/tty >answer' </dev/null" /dev/null >&2
    cat answer`,
  );
  assert.equal(stdout, "yes\n");
});
