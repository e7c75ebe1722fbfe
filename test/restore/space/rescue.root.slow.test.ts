import { testRescue } from "./rescue.js";

testRescue({ on: "ext4", percent: 35, attack: "overwritten", kills: true });
testRescue({ on: "ext4", percent: 35, attack: "encrypted and renamed", fills: true });
