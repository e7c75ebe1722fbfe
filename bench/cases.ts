import type { ContenderName } from "./contenders/index.js";
import type { Load } from "./load.js";
import type { ServerName } from "./servers.js";

/** A row of a table. Servers get their load from the generator in Go, all others from Node. */
export type RowName = ContenderName | ServerName;

const KiB = 1024;
const MiB = 1024 * KiB;

/** One column of a case's table: a load and its heading. */
export interface Column {
  readonly title: string;
  readonly load: Omit<Load, "ms">;
}

export interface Case {
  readonly title: string;
  /** The unit of the table's numbers. */
  readonly unit: "operations a second" | "MB a second";
  readonly columns: readonly Column[];
  /** The first one is the basis of the ratios. */
  readonly contenders: readonly RowName[];
  /** Whether `make bench CASE=quick` runs it. */
  readonly isQuick: boolean;
}

const PATHS = 1_000;
const MANY = 100_000;
const small = { paths: PATHS, sizeBytes: 4 * KiB } as const;
const at = (concurrency: number, load: Omit<Load, "ms" | "concurrency">): Column => ({
  title: `${concurrency}`,
  load: { ...load, concurrency },
});

export const CASES: readonly Case[] = [
  {
    title: "Beside other servers",
    unit: "operations a second",
    columns: [
      { ...at(1, { workload: "write", ...small }), title: "overwrite, 1" },
      { ...at(16, { workload: "write", ...small }), title: "overwrite, 16" },
      { ...at(64, { workload: "write", ...small }), title: "overwrite, 64" },
      { ...at(64, { workload: "write", ...small, paths: "new" }), title: "create, 64" },
    ],
    contenders: ["SeaweedFS filer", "Safefile with Redis", "etcd", "MinIO"],
    isQuick: true,
  },
  {
    title: "Traces",
    unit: "operations a second",
    columns: [{ ...at(64, { workload: "write", ...small }), title: "overwrite, 64" }],
    contenders: ["Safefile with Redis", "every call traced"],
    isQuick: false,
  },
  {
    title: "Streams and replicas: overwrites of 4 KiB, by concurrency",
    unit: "operations a second",
    columns: [1, 64].map((concurrency) => at(concurrency, { workload: "write", ...small })),
    contenders: ["Safefile", "Safefile, WriteFiles", "Safefile, 2 replicas, 2 trees"],
    isQuick: false,
  },
  {
    title: "Cost of whole files after a power cut: 4 KiB, by concurrency",
    unit: "operations a second",
    columns: [1, 16, 64].map((concurrency) => at(concurrency, { workload: "write", ...small })),
    contenders: ["engine, bytes left to the kernel", "engine"],
    isQuick: true,
  },
  {
    title: "Cost of TLS, policies and audit: writes of 4 KiB, by concurrency",
    unit: "operations a second",
    columns: [1, 16, 64].map((concurrency) => at(concurrency, { workload: "write", ...small })),
    contenders: ["Safefile", "Safefile, guarded"],
    isQuick: false,
  },
  {
    title: "Ten files of 4 KiB at once",
    unit: "operations a second",
    columns: [1, 16].map((concurrency) => at(concurrency, { workload: "ten", paths: 100, sizeBytes: 4 * KiB })),
    contenders: ["Safefile, one by one", "Safefile", "hand loop"],
    isQuick: true,
  },
  {
    title: "Read of 4 KiB, by concurrency",
    unit: "operations a second",
    columns: [1, 16, 64].map((concurrency) => at(concurrency, { workload: "read", ...small })),
    contenders: ["bare grpc-js", "Safefile", "hand loop"],
    isQuick: true,
  },
  {
    title: "Stat, by concurrency",
    unit: "operations a second",
    columns: [1, 16, 64].map((concurrency) => at(concurrency, { workload: "stat", ...small })),
    contenders: ["bare grpc-js", "Safefile", "hand loop"],
    isQuick: false,
  },
  {
    title: "Large files",
    unit: "MB a second",
    columns: (["upload", "download"] as const).flatMap((workload): Column[] => [
      {
        title: `${workload} of 1 GiB`,
        load: { workload, concurrency: 1, paths: 1, sizeBytes: 1024 * MiB, count: 1 },
      },
      {
        title: `8 ${workload}s of 100 MiB`,
        load: { workload, concurrency: 8, paths: 8, sizeBytes: 100 * MiB, count: 8 },
      },
    ]),
    contenders: ["bare grpc-js", "Safefile", "dd conv=fsync"],
    isQuick: false,
  },
  {
    title: "Growth: overwrites of 4 KiB by 64 callers, and pages, by number of paths",
    unit: "operations a second",
    columns: [PATHS, MANY].flatMap((paths): Column[] => {
      const count = paths.toLocaleString("en");
      return [
        { title: `overwrite, ${count}`, load: { workload: "write", concurrency: 64, paths, sizeBytes: 4 * KiB } },
        { title: `list 1,000, ${count}`, load: { workload: "list", concurrency: 1, paths, sizeBytes: 4 * KiB } },
        { title: `revisions, ${count}`, load: { workload: "revisions", concurrency: 1, paths, sizeBytes: 4 * KiB } },
      ];
    }),
    contenders: ["Safefile"],
    isQuick: false,
  },
];
