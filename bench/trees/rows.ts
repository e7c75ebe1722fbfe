/** The programs that the commands are compared with. */
export const PEERS = {
  backup: "`restic backup`",
  restore: "`restic restore`",
  link: "`rsync -a --link-dest`",
  again: "`restic backup`",
} as const;
export type PeerName = keyof typeof PEERS;

interface Row {
  readonly title: string;
  readonly peer: PeerName;
  /** The most time that it should take, as a multiple of the peer's. */
  readonly goal?: number;
}

export const LARGE_BYTES = 400_000_000;
export const EDIT_BYTES = 4096;

export const ROWS = {
  restore: { title: "`restore` of a lost tree", peer: "restore", goal: 2 },
  to: { title: "`restore --to`", peer: "restore", goal: 2 },
  get: { title: "`get -r` of a snapshot", peer: "restore", goal: 1.7 },
  export: { title: "`export` of a snapshot", peer: "restore", goal: 1.7 },
  sync: { title: "first `sync`", peer: "backup", goal: 3 },
  mv: { title: "`mv`", peer: "backup", goal: 2.7 },
  cp: { title: "`cp -r`", peer: "backup", goal: 2.7 },
  deploy: { title: "`deploy`, one file changed", peer: "link", goal: 4 },
  capture: { title: "first `capture`", peer: "backup" },
  large: { title: "snapshot of a file of 400 MB, 4 KiB changed", peer: "again", goal: 2.5 },
} as const satisfies Record<string, Row>;
export type RowName = keyof typeof ROWS;

export const rowOf = (name: RowName): Row => ROWS[name];

/** What one command has cost. */
export interface Cost {
  readonly seconds: number;
  /** Processor time. */
  readonly replicaSeconds: number;
  readonly commandSeconds: number;
}

/** The figures of one round. */
export interface Round {
  readonly rows: Partial<Record<RowName, Cost>>;
  readonly peerSeconds: Partial<Record<PeerName, number>>;
}
