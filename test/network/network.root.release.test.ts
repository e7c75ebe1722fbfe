import { test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { BATON_CASES } from "./batons.js";
import { runCase } from "./cases.js";
import { GlusterFs } from "./glusterfs.js";
import { mountOnTwoHosts } from "./shared-volume.js";
import { testTwoHosts, whyNot } from "./two-hosts.js";

// There a directory exists once on each brick, so that no change of it is a single step.
test("batons of two hosts on GlusterFS with three distributed bricks", {
  skip: whyNot("GlusterFS"),
  timeout: 200_000,
}, async (t) => {
  const { volume } = await mountOnTwoHosts(Cleanup.of(t), (...where) => GlusterFs.start(...where, 3));
  for (const [title, run] of Object.entries(BATON_CASES)) await t.test(title, () => runCase(volume, run));
});

testTwoHosts("CephFS");
