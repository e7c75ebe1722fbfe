/** Replicas are upgraded first. An older one may ignore a field of a request, so the client takes no answer from it. */
import { status as Code, InterceptingCall, type Interceptor, Metadata, type StatusObject } from "@grpc/grpc-js";

const VERSION = "0.8.0";
/** The header in which a replica names its version, before the first message of an answer. */
export const VERSION_HEADER = "safefile-version";
const OUTDATED =
  `The replica is older than this client (${VERSION}), or a proxy drops its header ${VERSION_HEADER}. ` +
  "Upgrade the replicas first. The replica may have carried out the call.";

/** A number that grows with the first two parts of a version. NaN for anything else. */
function releaseOf(version: string): number {
  const [, major, minor] = /^(\d+)\.(\d+)\./.exec(version) ?? [];
  return Number(major) * 1e6 + Number(minor);
}

const RELEASE = releaseOf(VERSION);

/** Ends a call at the first message of an older replica. Errors pass, since those of a proxy name no version. */
export const refusingOlderReplicas: Interceptor = (options, nextCall) => {
  const { path } = options.method_definition;
  const call = nextCall(options);
  // Any replica may tell its health and its version.
  if (!path.startsWith("/safefile.") || path.endsWith("/GetVersion")) return new InterceptingCall(call);
  let isCurrent = false;
  let refusal: StatusObject | undefined;
  return new InterceptingCall(call, {
    start: (metadata, listener, next) =>
      next(metadata, {
        onReceiveMetadata(headers: Metadata) {
          isCurrent = releaseOf(String(headers.get(VERSION_HEADER)[0])) >= RELEASE;
          listener.onReceiveMetadata(headers);
        },
        onReceiveMessage(message: unknown) {
          // grpc-js passes null before the status of a unary call that got no message.
          if (isCurrent || message === null) return listener.onReceiveMessage(message);
          refusal = { code: Code.FAILED_PRECONDITION, details: OUTDATED, metadata: new Metadata() };
          call.cancelWithStatus(refusal.code, refusal.details);
        },
        onReceiveStatus: (status: StatusObject) => listener.onReceiveStatus(refusal ?? status),
      }),
  });
};
