package safefile

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// How many symbolic links one name may lead through, as in Linux.
const linksMax = 40

// FS is a volume as a read-only [fs.FS]: live, or as it was at a point. Any number of goroutines may share it. Its
// errors are [*fs.PathError]s around an [*Error].
//
// An open file is an [io.Seeker] and an [io.ReaderAt]. It keeps the content that it had when it was opened; a read fails
// if another program has overwritten that. Sys of a [fs.FileInfo] is a [*safefilev1.FileInfo].
//
// Symbolic links are followed within the volume. Like [os.DirFS], an [fs.Sub] does not keep them inside its directory.
//
// A directory with a name that the service does not take, or with a path that history does not know, yields its other
// entries and then an error, unless [OnLeftOut] or [OnUnknown] is given.
type FS struct {
	ctx      context.Context
	client   *Client
	settings *settings
	// Nil for the live tree.
	point *Point
}

var (
	_ fs.StatFS     = (*FS)(nil)
	_ fs.ReadLinkFS = (*FS)(nil)
)

// FSOption is taken by [Client.FS] and [History.FS]: [InVolume], [OnLeftOut], [OnUnknown], [OnNote].
type FSOption interface {
	apply(*settings)
	isFS()
}

type inFS struct{}

func (inFS) isFS() {}

// FS is the live tree. ctx applies to all its calls and open files.
func (c *Client) FS(ctx context.Context, options ...FSOption) *FS {
	return &FS{ctx: ctx, client: c, settings: settingsOf(c, options)}
}

// FS is the tree as it was at a time, an operation or a snapshot. ctx applies to all its calls and open files. Names
// count from the root of the volume. A snapshot refuses those outside its tree, so give that tree to [fs.Sub].
func (h *History) FS(ctx context.Context, point Point, options ...FSOption) *FS {
	return &FS{ctx: ctx, client: h.client, settings: settingsOf(h.client, options), point: &point}
}

// Open opens a file or directory.
func (f *FS) Open(name string) (fs.File, error) {
	info, err := f.find("open", name, true)
	switch {
	case err != nil:
		return nil, err
	case info.IsDir():
		return &fsDirectory{fsys: f, info: info}, nil
	}
	return &fsFile{fsys: f, info: info}, nil
}

// Stat describes a file or directory, or what a link leads to.
func (f *FS) Stat(name string) (fs.FileInfo, error) { return infoOrError(f.find("stat", name, true)) }

// Lstat is Stat, but describes a link itself.
func (f *FS) Lstat(name string) (fs.FileInfo, error) {
	return infoOrError(f.find("lstat", name, false))
}

// ReadLink returns the target of a symbolic link.
func (f *FS) ReadLink(name string) (string, error) {
	info, err := f.find("readlink", name, false)
	if err == nil && info.Mode().Type() != fs.ModeSymlink {
		err = &fs.PathError{Op: "readlink", Path: name, Err: fs.ErrInvalid}
	}
	return string(info.file.GetLinkTarget()), err
}

func infoOrError(info fsInfo, err error) (fs.FileInfo, error) {
	if err != nil {
		return nil, err
	}
	return info, nil
}

func (f *FS) find(operation, name string, follow bool) (info fsInfo, err error) {
	info.name, err = name, fs.ErrInvalid
	if fs.ValidPath(name) {
		info.file, err = (&lookup{fsys: f}).entry(name, follow)
	}
	return info, info.failure(operation, err)
}

func (f *FS) volume() VolumeOption { return InVolume(f.settings.volume) }

// lookup finds the entry of one name. The service follows no link, so the client does.
type lookup struct {
	fsys  *FS
	links int
}

// entry follows the links among the parents of name and, with follow, the last one.
func (l *lookup) entry(name string, follow bool) (*safefilev1.FileInfo, error) {
	file, err := l.stat(name)
	if parent := path.Dir(name); parent != "." && mayLeadThroughLink(err) {
		directory, ofParent := l.entry(parent, true)
		switch {
		case ofParent == nil && directory.GetPath() != parent:
			file, err = l.stat(path.Join(".", directory.GetPath(), path.Base(name)))
		// A caller may lack the right to see the parents of what it may read.
		case ofParent != nil && (l.links > 0 || !errors.Is(ofParent, fs.ErrPermission)):
			err = ofParent
		}
	}
	if err != nil || !follow || file.GetType() != safefilev1.FileType_FILE_TYPE_SYMLINK {
		return file, err
	}
	return l.target(file)
}

// mayLeadThroughLink reports whether a link among the parents would cause this error. History has nothing below a link.
func mayLeadThroughLink(err error) bool {
	failure, ok := errors.AsType[*Error](err)
	return ok && (failure.Reason == "PATH_NOT_FOUND" || failure.Metadata["what"] == "symlink")
}

func (l *lookup) target(link *safefilev1.FileInfo) (*safefilev1.FileInfo, error) {
	if l.links++; l.links > linksMax {
		return nil, fmt.Errorf("%w: it leads through more than %d symbolic links", fs.ErrInvalid, linksMax)
	}
	target := string(link.GetLinkTarget())
	outside := fmt.Errorf("%w: the link %s leads out of the volume, to %q", fs.ErrInvalid, link.GetPath(), target)
	if path.IsAbs(target) {
		return nil, outside
	}
	at, mayBeLink := path.Dir(link.GetPath()), false
	for name := range strings.SplitSeq(target, "/") {
		if name != ".." {
			at, mayBeLink = path.Join(at, name), true
			continue
		}
		// ".." behind a link is the parent of its target.
		if mayBeLink {
			directory, err := l.entry(at, true)
			if err != nil {
				return nil, err
			}
			at, mayBeLink = path.Join(".", directory.GetPath()), false
		}
		if at == "." {
			return nil, outside
		}
		at = path.Dir(at)
	}
	if !fs.ValidPath(at) {
		return nil, fmt.Errorf("%w: the target of the link %s is not UTF-8", fs.ErrInvalid, link.GetPath())
	}
	return l.entry(at, true)
}

func (l *lookup) stat(name string) (*safefilev1.FileInfo, error) {
	f := l.fsys
	if name == "." {
		name = ""
	}
	if f.point == nil {
		return f.client.Stat(f.ctx, name, f.volume())
	}
	answer, err := f.client.History.Stat(f.ctx, name, *f.point, f.volume())
	return answer.GetFile(), err
}
