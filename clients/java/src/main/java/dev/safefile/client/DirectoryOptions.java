package dev.safefile.client;

/** Options of a new directory. */
public final class DirectoryOptions extends AbstractChangeOptions<DirectoryOptions> {
    Integer mode;
    boolean allowExisting;

    DirectoryOptions() {}

    /** The permission bits, 0 to 0777. Default: by the umask. */
    public DirectoryOptions mode(int bits) {
        mode = bits;
        return this;
    }

    /** Succeed without a change when the directory exists already. Without it the call fails with ALREADY_EXISTS. */
    public DirectoryOptions allowExisting(boolean value) {
        allowExisting = value;
        return this;
    }
}
