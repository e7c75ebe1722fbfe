import {
  ApplyRetentionResponseSchema,
  DiffRevisionsResponseSchema,
  ImportTreeResponseSchema,
  MirrorSchema,
  MutationResultSchema,
  PruneMirrorResponseSchema,
  PurgeRevisionsResponseSchema,
  RestoreSchema,
  type RetentionPolicy,
  RetentionPolicySchema,
  RevisionSchema,
  StartRestoreResponseSchema,
  VerifyMirrorResponseSchema,
  VerifyStoreResponseSchema,
} from "@safefile/client";
import { bytesOf } from "../match.js";
import type { Call } from "./calls.js";
import { allOf, json } from "./facts.js";

const value = json as (...given: Parameters<typeof json>) => object;
const policies = (all: readonly RetentionPolicy[]) => ({
  policies: all.map((one) => json(RetentionPolicySchema, one)),
});

/** The verbs whose arguments are a request in protobuf's JSON. */
export const HISTORY_CALLS: Readonly<Record<string, Call>> = {
  getRevision: async ({ client }, { path, revision = 0 }) =>
    value(RevisionSchema, await client.getRevision(path, revision)),
  diff: async ({ client }, { path, basePath, baseRevision: base, targetRevision: target }) =>
    value(DiffRevisionsResponseSchema, await client.diff(path, { base, basePath, target })),
  undelete: async ({ client }, { path, revision }) =>
    value(MutationResultSchema, await client.undelete(path, { revision })),
  pin: async ({ client }, { path, revision }) => value(RevisionSchema, await client.pin(path, revision)),
  unpin: async ({ client }, { path, revision }) => value(RevisionSchema, await client.unpin(path, revision)),
  getRetention: async ({ client }) => policies(await client.getRetention()),
  setRetention: async ({ client }, args) => policies(await client.setRetention(args.policies ?? [], args)),
  applyRetention: async ({ client }, args) => value(ApplyRetentionResponseSchema, await client.applyRetention(args)),
  purge: async ({ client }, args) => value(PurgeRevisionsResponseSchema, await client.purge(args.path, args)),
  verifyStore: async ({ client }, args) => ({
    events: (await allOf(client.verifyStore(args))).map((event) => json(VerifyStoreResponseSchema, event)),
  }),
  getMirror: async ({ client }) => value(MirrorSchema, await client.getMirror()),
  waitForMirror: async ({ client }) => value(MirrorSchema, await client.waitForMirror()),
  verifyMirror: async ({ client }, args) => ({
    events: (await allOf(client.verifyMirror(args))).map((event) => json(VerifyMirrorResponseSchema, event)),
  }),
  pruneMirror: async ({ client }) => value(PruneMirrorResponseSchema, await client.pruneMirror()),
  undo: async ({ client }, { path, undo: { sinceTime, untilTime, ...changes } }) => {
    const span = { since: sinceTime && new Date(sinceTime), until: untilTime && new Date(untilTime) };
    return value(StartRestoreResponseSchema, await client.undo(path, { ...changes, ...span }));
  },
  startPlan: async ({ client }, { planId }) => value(StartRestoreResponseSchema, await client.startPlan(planId)),
  getRestore: async ({ client }, { restoreId }) => value(RestoreSchema, await client.getRestore(restoreId)),
  restores: async ({ client }, args) => ({
    restores: (await allOf(client.restores(args))).map((restore) => json(RestoreSchema, restore)),
  }),
  cancelRestore: async ({ client }, { restoreId }) => value(RestoreSchema, await client.cancelRestore(restoreId)),
  importTree: async ({ client }, { header, export: wanted, content }) => {
    const { asOfOperation: operation, asOfSnapshot: snapshot } = wanted ?? {};
    const asOf = snapshot ? { snapshot } : operation && { operation };
    const archive = wanted ? await client.exportTree(wanted.path, { ...wanted, asOf }) : bytesOf(content);
    return value(ImportTreeResponseSchema, await client.importTree(header.path, archive, header));
  },
};
