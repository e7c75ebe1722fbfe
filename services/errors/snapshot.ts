import { BackupError } from "./backup.js";
import { ValidationError } from "./validation.js";

export class SnapshotNotFoundError extends BackupError {
  constructor({ name }: { name: string }) {
    super(
      "BACKUP_VERSION",
      "NOT_FOUND",
      `There is no snapshot ${name}; it may have expired. Nothing was changed; list the snapshots and choose one of those.`,
      { metadata: { snapshot: name }, resource: { type: "safefile/snapshot", name } },
    );
  }
}

export class SnapshotEditedError extends BackupError {
  constructor({ name }: { name: string }) {
    super(
      "BACKUP_VERSION",
      "FAILED_PRECONDITION",
      `A purge has edited the snapshot ${name} since this call or its dry run began. Nothing was changed; start anew.`,
      { metadata: { snapshot: name } },
    );
  }
}

export class SnapshotExistsError extends ValidationError {
  constructor({ name }: { name: string }) {
    super(
      "ALREADY_EXISTS",
      "ALREADY_EXISTS",
      `The volume has a snapshot ${name} already. No snapshot was made; choose another name, or delete that one.`,
      { metadata: { snapshot: name }, resource: { type: "safefile/snapshot", name } },
    );
  }
}

export class SnapshotKeptError extends ValidationError {
  constructor({ name, incident }: { name: string; incident: string }) {
    super(
      "ARGUMENT_INVALID",
      "FAILED_PRECONDITION",
      `The snapshot ${name} has the good state of an open alarm. Nothing was deleted; \`safefile close-incident ${incident}\` ends the alarm. The snapshot then expires after 30 days, and can be deleted sooner.`,
      { metadata: { field: "name", snapshot: name, incident_id: incident } },
    );
  }
}
