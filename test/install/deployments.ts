/** Reads the containers that the files for Compose and Kubernetes describe. */
import { readFileSync } from "node:fs";
import path from "node:path";
import { parse, parseAllDocuments } from "yaml";
import { ROOT } from "./machine.js";

export interface ContainerSpec {
  /** Its name in DNS. */
  readonly name: string;
  readonly entrypoint?: readonly string[];
  readonly args?: readonly string[];
  readonly health?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** Names of volumes, by their path in the container. */
  readonly volumes: Readonly<Record<string, string>>;
  /** Read-only files, by their path in the container. */
  readonly files?: Readonly<Record<string, string>>;
}

type Named = { name: string; value: string };
const read = (file: string): string => readFileSync(path.join(ROOT, "deploy", file), "utf8");
const kustomization = () => parse(read("kubernetes/kustomization.yaml"));

export const manifests = () =>
  (kustomization().resources as string[]).flatMap((file) =>
    parseAllDocuments(read(`kubernetes/${file}`)).map((each) => each.toJS()),
  );

export function composeContainers(): ContainerSpec[] {
  const { services, secrets } = parse(read("compose/compose.yaml"), { merge: true });
  return Object.keys(services).map((name) => {
    const service = services[name];
    return {
      name,
      entrypoint: service.entrypoint,
      args: service.command,
      health: service.healthcheck?.test.slice(1),
      env: service.environment,
      volumes: Object.fromEntries(service.volumes.map((each: string) => each.split(":").reverse())),
      files: Object.fromEntries(service.secrets.map((each: string) => [`/run/secrets/${each}`, secrets[each].file])),
    };
  });
}

export function kubernetesContainers(): ContainerSpec[] {
  const { secretGenerator } = kustomization();
  return manifests().flatMap(({ metadata, spec }) =>
    Array.from({ length: spec.replicas ?? 0 }, (_, at) => {
      const pod = spec.template.spec;
      const [{ command, args, env = [], readinessProbe: probe, volumeMounts }] = pod.containers;
      const name = `${metadata.name}-${at}${spec.serviceName ? `.${spec.serviceName}` : ""}`;
      const volumes: Record<string, string> = {};
      const files: Record<string, string> = {};
      for (const mount of volumeMounts) {
        const volume = pod.volumes.find((each: Named) => each.name === mount.name);
        if (volume?.secret) {
          const secret = secretGenerator.find((each: Named) => each.name === volume.secret.secretName);
          for (const file of secret.files) files[path.join(mount.mountPath, path.basename(file))] = file;
        } else volumes[mount.mountPath] = volume?.persistentVolumeClaim.claimName ?? `${mount.name}-${name}`;
      }
      // The kubelet sends a gRPC probe to the address of the pod, not to loopback.
      const health = probe.exec?.command ?? ["safefile", "health", "--address", `${name}:${probe.grpc.port}`];
      const variables = Object.fromEntries(env.map((each: Named) => [each.name, each.value]));
      return { name, entrypoint: command, args, health, env: variables, volumes, files };
    }),
  );
}
