import { ATTACKS, type Row, testRescue } from "./rescue.js";

for (const on of ["ext4", "xfs"] as const) {
  for (const percent of [25, 35, 43])
    for (const attack of Object.keys(ATTACKS) as Row["attack"][])
      testRescue({ on, percent, attack, kills: percent === 35 });
  testRescue({ on, percent: 43, attack: "overwritten", fills: true });
}
testRescue({ on: "ext4", percent: 35, attack: "encrypted and renamed", fills: true });
testRescue({ on: "glusterfs", percent: 35, attack: "encrypted and renamed" });
