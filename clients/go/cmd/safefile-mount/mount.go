package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// checkMountPoint refuses a directory whose files the mount would hide, such as the volume itself.
func checkMountPoint(dir string) error {
	opened, err := os.OpenFile(dir, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err == nil {
		defer opened.Close()
		_, err = opened.Readdirnames(1)
	}
	switch {
	case err == io.EOF:
		return nil
	case err == nil:
		return fmt.Errorf("%s is not empty, and a mount would hide its files. Name an empty directory", dir)
	case errors.Is(err, syscall.ENOTCONN):
		return fmt.Errorf("%s still has a mount whose program was killed. Remove it with fusermount -u", dir)
	}
	return fmt.Errorf("%s cannot take the mount: %w. Name an empty directory", dir, errors.Unwrap(err))
}

// serve mounts the past, and returns when it is unmounted.
func serve(dir string, past *past) error {
	dir, err := filepath.Abs(dir)
	if err == nil {
		dir, err = filepath.EvalSymlinks(dir)
	}
	if err != nil {
		return err
	}
	signals := make(chan os.Signal, 1)
	for _, each := range []os.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT} {
		// As under nohup.
		if !signal.Ignored(each) {
			signal.Notify(signals, each)
		}
	}
	// The mount outlives the reader of its log.
	signal.Ignore(syscall.SIGPIPE)
	// Without allow_other, only this user can enter. Without default_permissions, the service alone decides what it reads.
	server, err := mountSeeking(dir, newRoot(past), &fs.Options{
		MountOptions: fuse.MountOptions{
			Name: "safefile", FsName: "safefile", Options: []string{"ro"}, DirectMount: true, MaxWrite: blockBytes,
			IgnoreSecurityLabels: true, DisableSplice: true,
		},
		NullPermissions: true,
		RootStableAttr:  &fs.StableAttr{Ino: fuse.FUSE_ROOT_ID},
	})
	if err != nil {
		return fmt.Errorf("%s cannot be mounted: %s. It needs /dev/fuse, the program fusermount3 or fusermount "+
			"(package fuse3), and a directory that you may write", dir, strings.TrimSpace(err.Error()))
	}
	device := deviceOf(dir)
	tell("The past is in %s: snapshots/, captures/ and at/TIME/. Ctrl-C ends the mount.", dir)
	unmounted := make(chan struct{})
	go func() {
		server.Wait()
		close(unmounted)
	}()
	select {
	case <-unmounted:
		return nil
	case <-signals:
	}
	// After a lazy unmount, another file system may be in this place.
	if deviceOf(dir) != device {
		return nil
	}
	return detach(dir)
}

func deviceOf(dir string) uint64 {
	var stat syscall.Stat_t
	if syscall.Stat(dir, &stat) != nil {
		return 0
	}
	return uint64(stat.Dev)
}

// detach unmounts also while programs are in the directory. Their next calls fail.
func detach(dir string) error {
	var failures []error
	for _, words := range [][]string{{"fusermount3", "-uz"}, {"fusermount", "-uz"}, {"umount", "-l"}} {
		output, err := exec.Command(words[0], words[1], dir).CombinedOutput()
		if err == nil {
			return nil
		}
		failures = append(failures, fmt.Errorf("%w %s", err, strings.TrimSpace(string(output))))
	}
	return fmt.Errorf("%s is still mounted. Remove the mount with fusermount -u: %w", dir, errors.Join(failures...))
}
