package main

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestARelativeTimeStandsStillWhileItIsUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		at := &times{pinned: map[string]*point{}}
		first := must(at.find(t.Context(), "2h")).point
		for range 3 {
			time.Sleep(pinTime - time.Second)
			first.use()
		}
		if must(at.find(t.Context(), "2h")).point != first {
			t.Error("it has moved")
		}
		time.Sleep(pinTime + time.Second)
		if later := must(at.find(t.Context(), "2h")).point; time.Since(later.time) != 2*time.Hour || later.id == first.id {
			t.Errorf("it stays at %v", later.time)
		}
	})
}
