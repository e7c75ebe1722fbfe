package main

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestCacheKeepsWhatWasUsedLastWithinItsSize(t *testing.T) {
	kept := newCache[string, int](10, time.Hour)
	for _, one := range []struct {
		key   string
		bytes int
		err   error
	}{{"a", 4, nil}, {"b", 4, nil}, {"a", 4, nil}, {"c", 4, nil}, {"huge", 11, nil}, {"failed", 1, errors.New("no")}} {
		if slot, isNew := kept.claim(one.key); isNew {
			kept.fill(slot, 1, one.bytes, one.err)
		}
	}
	for key, want := range map[string]bool{"a": true, "b": false, "c": true, "huge": false, "failed": false} {
		if _, got := kept.peek(key); got != want {
			t.Errorf("it has %s: %v", key, got)
		}
	}
	if kept.bytes != 8 || len(kept.slots) != 2 {
		t.Errorf("it has %d bytes in %d slots", kept.bytes, len(kept.slots))
	}
}

func TestCacheSharesAFetchAndFetchesAgainAfterItsLifetime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kept := newCache[string, int](10, time.Minute)
		first, _ := kept.claim("a")
		second, isNew := kept.claim("a")
		go kept.fill(first, 7, 1, nil)
		if isNew || must(second.wait(t.Context())) != 7 {
			t.Error("the fetch is not shared")
		}
		time.Sleep(time.Minute + time.Second)
		if _, isNew := kept.claim("a"); !isNew || kept.bytes != 0 {
			t.Error("an old value is kept")
		}
	})
}
