import { type DescMessage, fromJson, type MessageShape } from "@bufbuild/protobuf";
import { durationMs } from "@bufbuild/protobuf/wkt";
import * as v1 from "@safefile/client";
import type { Args, Call } from "./calls.js";
import { allOf, contentFacts, json } from "./facts.js";

const value = json as (...given: Parameters<typeof json>) => object;

async function listed<D extends DescMessage>(
  name: string,
  schema: D,
  found: AsyncIterable<MessageShape<D>> | MessageShape<D>[],
): Promise<object> {
  return { [name]: (Array.isArray(found) ? found : await allOf(found)).map((one) => json(schema, one)) };
}

/** A listing together with what the client has reported about it. */
async function noting(list: (note: (text: string) => void) => Promise<object>): Promise<object> {
  const noted: string[] = [];
  return { ...(await list((text) => noted.push(text))), noted };
}

const workOf = ({ action, path, targetPath: target, merge }: Args): v1.TreeWork =>
  action === "TREE_JOB_ACTION_DELETE"
    ? { action: "remove", path }
    : { action: action === "TREE_JOB_ACTION_MOVE" ? "move" : "copy", path, target, merge };

const asOf = (point: Args): v1.AsOf => (point?.time ? new Date(point.time) : point);

/** The verbs for links, captures, snapshots and the past. Their arguments are a request in protobuf's JSON. */
export const PAST_CALLS: Readonly<Record<string, Call>> = {
  link: async ({ client }, { path, target, overwrite, updateTime }) => {
    const options = { overwrite, modifiedTime: updateTime && new Date(updateTime) };
    return value(v1.MutationResultSchema, await client.link(path, Buffer.from(target, "base64"), options));
  },
  follow: ({ client }, { path }) => listed("revisions", v1.RevisionSchema, client.revisions(path, { follow: true })),
  followNoting: ({ client }, { path }) =>
    noting((note) => {
      const options = { follow: true, onNotFollowed: () => note("not followed") };
      return listed("revisions", v1.RevisionSchema, client.revisions(path, options));
    }),
  startCapture: async ({ client }, args) => value(v1.CaptureSchema, await client.captures.start(args.path, args)),
  runCapture: async ({ client }, args) => value(v1.CaptureSchema, await client.captures.run(args.path, args)),
  getCapture: async ({ client }, { captureId }) => value(v1.CaptureSchema, await client.captures.get(captureId)),
  cancelCapture: async ({ client }, { captureId }) => value(v1.CaptureSchema, await client.captures.cancel(captureId)),
  watchCapture: ({ client }, { captureId }) => listed("captures", v1.CaptureSchema, client.captures.watch(captureId)),
  captures: ({ client }, args) => listed("captures", v1.CaptureSchema, client.captures.list(args)),
  startTreeJob: async ({ client }, args) => value(v1.TreeJobSchema, await client.treeJobs.start(workOf(args), args)),
  runTreeJob: async ({ client }, args) => value(v1.TreeJobSchema, await client.treeJobs.run(workOf(args), args)),
  getTreeJob: async ({ client }, { jobId }) => value(v1.TreeJobSchema, await client.treeJobs.get(jobId)),
  cancelTreeJob: async ({ client }, { jobId }) => value(v1.TreeJobSchema, await client.treeJobs.cancel(jobId)),
  watchTreeJob: ({ client }, { jobId }) => listed("jobs", v1.TreeJobSchema, client.treeJobs.watch(jobId)),
  treeJobs: ({ client }, args) => listed("jobs", v1.TreeJobSchema, client.treeJobs.list(args)),
  status: ({ client }, args) => listed("events", v1.GetStatusResponseSchema, client.captures.status(args.path, args)),
  schedule: async ({ client }, args) => {
    const { path, exclude, interval, replace } = fromJson(v1.SetCaptureScheduleRequestSchema, args);
    return value(
      v1.CaptureScheduleSchema,
      await client.captures.schedule(path, durationMs(interval!), { exclude, replace }),
    );
  },
  unschedule: async ({ client }, { path }) => ({ deleted: await client.captures.unschedule(path) }),
  schedules: async ({ client }) => listed("schedules", v1.CaptureScheduleSchema, await client.captures.schedules()),
  createSnapshot: async ({ client }, args) => {
    const { lifetime } = fromJson(v1.CreateSnapshotRequestSchema, args);
    const options = { ...args, lifetimeMs: lifetime && durationMs(lifetime) };
    const { snapshot, replayed } = await client.snapshots.create(args.path, args.name, options);
    return { snapshot: json(v1.SnapshotSchema, snapshot), replayed };
  },
  getSnapshot: async ({ client }, { name }) => value(v1.SnapshotSchema, await client.snapshots.get(name)),
  deleteSnapshot: async ({ client }, { name }) => value(v1.SnapshotSchema, await client.snapshots.delete(name)),
  snapshots: async ({ client }, { path }) => listed("snapshots", v1.SnapshotSchema, await client.snapshots.list(path)),
  findSnapshots: ({ client }, args) => listed("snapshots", v1.SnapshotSchema, client.snapshots.find(args.path, args)),
  statPast: async ({ client }, { path, point }) => ({
    file: json(v1.FileInfoSchema, await client.history.stat(path, asOf(point))),
  }),
  listPast: ({ client }, args) =>
    listed("files", v1.FileInfoSchema, client.history.list(args.path, asOf(args.point), args)),
  listPastNoting: ({ client }, args) =>
    noting((note) => {
      const onNote = ({ path }: { path: string }) => note(path);
      const files = client.history.list(args.path, asOf(args.point), { ...args, onUnknown: onNote, onNote });
      return listed("files", v1.FileInfoSchema, files);
    }),
  downloadPast: async ({ client }, args) => ({
    content: await contentFacts(await client.history.download(args.path, asOf(args.point), args)),
  }),
  deleted: ({ client }, args) => listed("entries", v1.DeletedEntrySchema, client.history.deleted(args.path, args)),
  operations: ({ client }, args) =>
    listed("operations", v1.LoggedOperationSchema, client.history.operations(args.path, args)),
  operationsNoting: ({ client }, { path }) =>
    noting((onWarning) =>
      listed("operations", v1.LoggedOperationSchema, client.history.operations(path, { onWarning })),
    ),
  diffTree: ({ client }, args) => {
    const options = { ...args, base: asOf(args.base), target: asOf(args.target) };
    return listed("events", v1.DiffTreeResponseSchema, client.history.diff(args.path, options));
  },
  usage: async ({ client }, args) => value(v1.GetUsageResponseSchema, await client.history.usage(args.path, args)),
};
