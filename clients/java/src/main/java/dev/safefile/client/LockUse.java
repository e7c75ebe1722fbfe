package dev.safefile.client;

import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Message;
import dev.safefile.v1.CreateSnapshotRequest;
import dev.safefile.v1.HeldTarget;
import dev.safefile.v1.ImportHeader;
import dev.safefile.v1.Lock;
import dev.safefile.v1.LockScope;
import dev.safefile.v1.LockTarget;
import dev.safefile.v1.MutationOptions;
import dev.safefile.v1.PinRevisionRequest;
import dev.safefile.v1.StartRestoreRequest;
import dev.safefile.v1.StartTreeJobRequest;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/**
 * How a request deals with client locks.
 *
 * @param lockId the lock that it names, or ""; null when it takes none
 * @param isJob a job outlasts its call and fails when its lock ends, so it takes a lock without being told only if
 *     the caller waits for its end
 */
record LockUse(String volume, List<String> paths, String lockId, boolean isJob) {
    static final String FENCING = "fencing_lock_ids";
    static final String RELEASABLE = "releasable_lock_ids";

    /** `steps` are the parts of the request that travel in other messages. */
    static LockUse of(Message request, List<? extends Message> steps) {
        List<String> paths = new ArrayList<>();
        // A restore to another path does not change its source.
        if (request instanceof StartRestoreRequest restore
                && !restore.getTargetPath().isEmpty()) {
            paths.add(restore.getTargetPath());
        } else addPaths(request, paths);
        steps.forEach(step -> addPaths(step, paths));
        boolean isJob = request instanceof StartTreeJobRequest
                || request instanceof StartRestoreRequest
                || request instanceof ImportHeader;
        String lockId = null;
        // A pin has the options of a change, and refuses a lock.
        if (valueOf(request, "options") instanceof MutationOptions options) {
            if (!(request instanceof PinRevisionRequest)) lockId = options.getLockId();
        } else if (isJob || request instanceof CreateSnapshotRequest) {
            lockId = (String) valueOf(request, "lock_id");
        }
        return new LockUse(valueOf(request, "volume") instanceof String name ? name : "", paths, lockId, isJob);
    }

    /**
     * The request with the lock that it passes, unless that is null. It is fenced by the other locks of `scope`, and by
     * the loss of those in `releasable`.
     */
    static Message withLocks(Message request, String lockId, List<String> scope, List<String> releasable) {
        Descriptor type = request.getDescriptorForType();
        if (valueOf(request, "options") instanceof MutationOptions options) {
            return request.toBuilder()
                    .setField(type.findFieldByName("options"), withLocks(options, lockId, scope, releasable))
                    .build();
        }
        Message.Builder copy = request.toBuilder();
        if (lockId != null) copy.setField(type.findFieldByName("lock_id"), lockId);
        if (valueOf(request, "fencing_lock_ids") instanceof List<?> named) {
            var others = Stream.<Object>concat(named.stream(), scope.stream())
                    .distinct()
                    .filter(id -> !id.equals(lockId));
            copy.setField(type.findFieldByName("fencing_lock_ids"), others.toList());
            if (!releasable.isEmpty()) copy.setField(type.findFieldByName("releasable_lock_ids"), releasable);
        }
        return copy.build();
    }

    /** The lock ids in a field of the request or of its options. */
    static List<?> idsOf(Message request, String field) {
        if (valueOf(request, "options") instanceof MutationOptions options) return idsOf(options, field);
        return valueOf(request, field) instanceof List<?> ids ? ids : List.of();
    }

    boolean isOnVolumeOf(Lock lock) {
        return volume.isEmpty() || volume.equals(lock.getVolume());
    }

    /** Whether the target covers one of the paths. */
    boolean isCoveredBy(LockTarget target) {
        boolean isTree = target.getScope() == LockScope.LOCK_SCOPE_SUBTREE;
        return paths.stream()
                .anyMatch(path -> path.equals(target.getPath()) || (isTree && isBelow(path, target.getPath())));
    }

    /** The targets of the lock that cover one of the paths, or lie below one. */
    Stream<LockTarget> meets(Lock lock) {
        if (!isOnVolumeOf(lock)) return Stream.empty();
        return lock.getTargetsList().stream()
                .map(HeldTarget::getTarget)
                .filter(target ->
                        isCoveredBy(target) || paths.stream().anyMatch(path -> isBelow(target.getPath(), path)));
    }

    private static boolean isBelow(String path, String directory) {
        return directory.isEmpty() || (path.startsWith(directory) && path.startsWith("/", directory.length()));
    }

    private static void addPaths(Message message, List<String> paths) {
        // An empty path is the root, and getAllFields leaves it out.
        if (valueOf(message, "path") instanceof String path) paths.add(path);
        message.getAllFields().forEach((field, value) -> {
            if (field.getName().equals("target_path")) paths.add((String) value);
            for (Object item : value instanceof List<?> items ? items : List.of(value)) {
                if (item instanceof Message inner && !field.isMapField()) addPaths(inner, paths);
            }
        });
    }

    /** Null when the message has no such field. */
    private static Object valueOf(Message message, String name) {
        var field = message.getDescriptorForType().findFieldByName(name);
        return field == null ? null : message.getField(field);
    }
}
