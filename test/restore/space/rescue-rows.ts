import { ATTACKS, type Row } from "./rescue.js";

const attacks = Object.keys(ATTACKS) as Row["attack"][];

export const ROWS: readonly Row[] = [
  ...(["ext4", "xfs"] as const).flatMap((on): Row[] => [
    ...[25, 35, 43].flatMap((percent) => attacks.map((attack) => ({ on, percent, attack, kills: percent === 35 }))),
    { on, percent: 43, attack: "overwritten", fills: true },
  ]),
  { on: "ext4", percent: 35, attack: "encrypted and renamed", fills: true },
  { on: "glusterfs", percent: 35, attack: "encrypted and renamed" },
];
