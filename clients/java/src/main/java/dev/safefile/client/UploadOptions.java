package dev.safefile.client;

import java.time.Instant;
import java.util.function.LongConsumer;

/** Options of an upload. */
public final class UploadOptions extends AbstractChangeOptions<UploadOptions> {
    Integer mode;
    Instant updateTime;
    Long sizeBytes;
    byte[] sha256;
    boolean crc32c = true;
    String uploadId;
    LongConsumer onProgress = sentBytes -> {};
    LongConsumer onResumed = offset -> {};

    UploadOptions() {}

    /** The permission bits, 0 to 0777. Default: those of the file, or of a local source, or else by the umask. */
    public UploadOptions mode(int bits) {
        mode = bits;
        return this;
    }

    /** The modification time to give the file, as `cp -p` does. Default: the time of the change. */
    public UploadOptions updateTime(Instant time) {
        updateTime = time;
        return this;
    }

    /** The size of the whole content, when known. A source that ends early is then an error and not a shorter file. */
    public UploadOptions sizeBytes(long bytes) {
        sizeBytes = bytes;
        return this;
    }

    /** SHA-256 of the whole content, when known. The server then refuses any other content. */
    public UploadOptions sha256(byte[] digest) {
        sha256 = digest;
        return this;
    }

    /** Send a CRC32C with each chunk, so that the server refuses a damaged one. Default true. */
    public UploadOptions crc32c(boolean value) {
        crc32c = value;
        return this;
    }

    /**
     * The name under which the service keeps the bytes when the stream breaks. Default: a random one.
     * Give a name to resume an upload of an earlier process: the client then first
     * asks how much the service holds. A name stands for one content; uploads that use the same name at once end each
     * other.
     */
    public UploadOptions uploadId(String id) {
        uploadId = id;
        return this;
    }

    /**
     * Called after each chunk with the position of the upload. The position falls back when a stream broke and the
     * service holds less than was sent.
     */
    public UploadOptions onProgress(LongConsumer sentBytes) {
        onProgress = sentBytes;
        return this;
    }

    /** Called with the offset at which the upload resumes, when the service names one. */
    public UploadOptions onResumed(LongConsumer offset) {
        onResumed = offset;
        return this;
    }
}
