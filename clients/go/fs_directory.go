package safefile

import (
	"cmp"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"syscall"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// fsDirectory is an open directory of an [FS]. It holds one page of entries at a time.
type fsDirectory struct {
	fsys *FS
	info fsInfo
	// Nil until the first entry is asked for.
	next func() (*safefilev1.FileInfo, error, bool)
	stop func()
	// The first entry that the listing lacks. It is reported after all others.
	gap error
	// Once set, every ReadDir returns it.
	err error
}

func (d *fsDirectory) Stat() (fs.FileInfo, error) { return d.info, nil }

func (d *fsDirectory) Read([]byte) (int, error) { return 0, d.info.failure("read", syscall.EISDIR) }

func (d *fsDirectory) Close() error {
	if d.stop != nil {
		d.stop()
	}
	d.err = fs.ErrClosed
	return nil
}

func (d *fsDirectory) ReadDir(count int) ([]fs.DirEntry, error) {
	if d.next == nil && d.err == nil {
		d.next, d.stop = iter.Pull2(d.list())
	}
	var entries []fs.DirEntry
	for d.err == nil && (count <= 0 || len(entries) < count) {
		file, err, ok := d.next()
		if d.err = err; !ok {
			d.err = cmp.Or(d.gap, io.EOF)
		} else if err == nil {
			entries = append(entries, fs.FileInfoToDirEntry(fsInfo{file.GetPath(), file}))
		}
	}
	switch {
	case d.err != io.EOF:
		return entries, d.info.failure("readdir", d.err)
	case count > 0 && len(entries) == 0:
		return nil, io.EOF
	}
	return entries, nil
}

func (d *fsDirectory) list() iter.Seq2[*safefilev1.FileInfo, error] {
	f, path := d.fsys, d.info.file.GetPath()
	onLeftOut, onUnknown := f.settings.onLeftOut, f.settings.past.onUnknown
	if onLeftOut == nil {
		onLeftOut = func(entry *safefilev1.LeftOutEntry) {
			d.gap = cmp.Or(d.gap, fmt.Errorf("the listing lacks %q, a name that the service does not take (%s): "+
				"rename it, or give OnLeftOut", entry.GetName(), entry.GetReason()))
		}
	}
	if onUnknown == nil {
		onUnknown = func(unknown *safefilev1.PathNote) { d.gap = cmp.Or[error](d.gap, incomplete(unknown)) }
	}
	if f.point == nil {
		return f.client.List(f.ctx, path, f.volume(), OnLeftOut(onLeftOut))
	}
	return f.client.History.List(f.ctx, path, *f.point, f.volume(), OnUnknown(onUnknown), OnNote(f.settings.past.onNote))
}
