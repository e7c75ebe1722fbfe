package dev.safefile.client;

import java.io.IOException;
import java.io.InputStream;

/** A {@link Download} whose failures are IOExceptions, as the callers of an InputStream expect. */
final class DownloadStream extends InputStream {
    private final Download download;

    DownloadStream(Download download) {
        this.download = download;
    }

    @Override
    public int read() throws IOException {
        try {
            return download.read();
        } catch (SafefileException failure) {
            throw failure.toIOException();
        }
    }

    @Override
    public int read(byte[] target, int offset, int length) throws IOException {
        try {
            return download.read(target, offset, length);
        } catch (SafefileException failure) {
            throw failure.toIOException();
        }
    }

    @Override
    public int available() {
        return download.available();
    }

    @Override
    public void close() {
        download.close();
    }
}
