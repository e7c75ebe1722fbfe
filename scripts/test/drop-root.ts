/** Loaded before a test file (`node --import`), which then runs as the ordinary user. */
import { IS_ROOT, ORDINARY_USER } from "../../test/support/ordinary-user.js";

if (IS_ROOT) {
  process.setgroups!([]);
  process.setgid!(ORDINARY_USER.gid);
  process.setuid!(ORDINARY_USER.uid);
  // Until it starts a program, a process that has changed its user may not read its own files in /proc.
  process.execve!(process.execPath, [process.execPath, ...process.execArgv, ...process.argv.slice(1)], process.env);
}
