/** What a person does who follows docs/production.md, and what the pages that it leads to promise. */

import assert from "node:assert/strict";
import { eventually } from "../support/eventually.js";
import { codeOf } from "./machine.js";

const PAGE = "docs/production.md";

/** The five commands that set up a host. */
export const productionCommands = (): string[] => codeOf(PAGE, "safefile-server init").trimEnd().split("\n");

/** `root` runs a script on a new machine, and returns its output without the last line end. */
export async function followProduction(root: (script: string) => Promise<string>): Promise<void> {
  await root("mkdir /mnt/second /mnt/history");
  const admin = (script: string) => root(`export PATH=/opt/safefile/bin:$PATH; cd /root\n${script}`);
  const [create, list, revoke] = codeOf("docs/security.md", "token revoke").split("\n") as [string, string, string];
  for (const command of productionCommands()) {
    await root(command);
    // Before the start, to spare one wait for the replicas to read the file again.
    if (command.includes(" init "))
      await admin(`${create}; safefile token create viewer --group readers -o viewer.token`);
  }

  const as = (token: string, port: number) =>
    `--address 127.0.0.1:${port} --ca /etc/safefile/ca.pem --token-file ${token}.token`;
  await admin(`printf one | safefile put - a ${as("ci", 7420)}`);
  assert.equal(await admin(`safefile cat a ${as("viewer", 7421)}`), "one");
  await assert.rejects(admin(`safefile rm a ${as("viewer", 7420)}`), /PERMISSION_DENIED/);
  await assert.rejects(admin(`safefile capture --every 1s ${as("ci", 7420)}`), /PERMISSION_DENIED/);

  await admin(`${revoke}; safefile token create next --group readers -o next.token`);
  await admin(codeOf(PAGE, "safefile-server renew"));
  await admin(codeOf(PAGE, "add-replica"));
  assert.match(await admin(list), /^admin .* admins\nviewer .* readers\nnext .* readers$/);

  assert.match(await admin("safefile schedules"), /^every 10min +last /);
  await admin("safefile mirror wait");
  assert.notEqual(await root("find /mnt/second/data -type f"), "");
  assert.notEqual(await root("ls /mnt/history/data/history/packs"), "");
  assert.equal(await root("stat -c %U /srv/data/a"), "safefile");
  const ask = (port: number, request: string) =>
    root(`exec 3<>/dev/tcp/127.0.0.1/${port}; printf '${request}' >&3; cat <&3`);
  assert.match(await ask(7419, "DBSIZE\\r\\nQUIT\\r\\n"), /^-NOAUTH/);
  for (const port of [9464, 9465, 9466])
    assert.match(await ask(port, "GET /metrics HTTP/1.0\\r\\n\\r\\n"), /^safefile_replica_serving\S* 1$/m);

  const found = (user: string, test: string) =>
    root(`cd /etc/safefile; for file in . $(find * | sort); do
      if setpriv --reuid ${user} --regid $(id -g ${user}) --clear-groups test ${test}; then echo $file; fi; done | xargs`);
  const secrets = "-f $file -a -r $file -a $(dirname $file) != units";
  assert.equal(await found("nobody", secrets), "ca.pem server.pem");
  assert.doesNotMatch(await found("safefile", secrets), /ca\.key|admin|environment/);
  assert.equal(await found("safefile", "-w $file"), "");

  for (const port of [7420, 7421, 7422]) {
    await eventually(() => admin(`safefile cat a ${as("next", port)} --server-name files.example`));
    await assert.rejects(admin(`safefile cat a ${as("ci", port)}`), /UNAUTHENTICATED/);
  }
  assert.doesNotMatch(await admin("safefile incidents"), /\bopen\b/);
}
