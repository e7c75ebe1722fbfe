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
}

export const LARGE_BYTES = 400_000_000;
export const EDIT_BYTES = 4096;

export const ROWS = {
  restore: { title: "`restore` of a lost tree", peer: "restore" },
  to: { title: "`restore --to`", peer: "restore" },
  get: { title: "`get -r` of a snapshot", peer: "restore" },
  export: { title: "`export` of a snapshot", peer: "restore" },
  sync: { title: "first `sync`", peer: "backup" },
  mv: { title: "`mv`", peer: "backup" },
  cp: { title: "`cp -r`", peer: "backup" },
  deploy: { title: "`deploy`, one file changed", peer: "link" },
  capture: { title: "first `capture`", peer: "backup" },
  snapshot: { title: "first snapshot", peer: "backup" },
  large: { title: "snapshot of a file of 400 MB, 4 KiB changed", peer: "again" },
} as const satisfies Record<string, Row>;
export type RowName = keyof typeof ROWS;

export const rowOf = (name: RowName): Row => ROWS[name];

/** What one command has cost. */
export interface Cost {
  readonly seconds: number;
  /** Processor time. */
  readonly replicaSeconds: number;
  readonly commandSeconds: number;
  /** The highest resident size of the replica meanwhile. */
  readonly peakMiB: number;
}

/** The figures of one round. */
export interface Round {
  readonly rows: Partial<Record<RowName, Cost>>;
  readonly peerSeconds: Partial<Record<PeerName, number>>;
}
