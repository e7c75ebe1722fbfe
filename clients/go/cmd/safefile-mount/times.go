package main

import (
	"cmp"
	"errors"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// This file repeats parseWhen of services/model/when.ts. times.json holds both to the same answers.

const (
	day = 24 * time.Hour
	// The service takes no time before the year 1.
	agoMsMax = 2000 * 365 * 86_400_000
)

var (
	units = map[string]time.Duration{
		"y": 365 * day, "year": 365 * day, "years": 365 * day,
		"w": 7 * day, "week": 7 * day, "weeks": 7 * day,
		"d": day, "day": day, "days": day,
		"h": time.Hour, "hour": time.Hour, "hours": time.Hour,
		"m": time.Minute, "min": time.Minute, "mins": time.Minute, "minute": time.Minute, "minutes": time.Minute,
		"s": time.Second, "sec": time.Second, "secs": time.Second, "second": time.Second, "seconds": time.Second,
		"ms": time.Millisecond,
	}
	daysAhead = map[string]int{"yesterday": -1, "today": 0, "tomorrow": 1}

	partForm = regexp.MustCompile(`^(\d+(?:\.\d+)?) ?([a-z]+) ?`)
	// A capital M is months to many programs.
	monthsForm = regexp.MustCompile(`M($|[^a-zA-Z])`)
	dayForm    = regexp.MustCompile(`^(\d{4}-\d\d-\d\d|yesterday|today|tomorrow)(?:[t ](.+))?$`)
	clockForm  = regexp.MustCompile(`^(\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d{1,9}))?)? ?(z|utc|([+-])(\d\d)(?::?(\d\d))?)?$`)

	errNoTime = errors.New("That is no time. Give one as 10:30, yesterday or 2026-05-04T13:00:00Z, " +
		"or how long ago as 10min, 2h, 1d.")
	errDaylightSaving = errors.New("The local clock skips that time or shows it twice, because of daylight saving. " +
		"Add a zone, as Z or +02:00.")
)

// textOfTime is a time as `safefile log` prints it.
func textOfTime(at time.Time) string { return at.UTC().Format("2006-01-02T15:04:05.000Z") }

// parseTime reads a time in the past. The zone of now is the local one.
func parseTime(text string, now time.Time) (time.Time, error) {
	now = now.Truncate(time.Millisecond)
	plain := strings.ToLower(strings.TrimSpace(text))
	if ms, ok := msOf(strings.TrimSuffix(plain, " ago")); ok && !monthsForm.MatchString(text) {
		return time.UnixMilli(now.UnixMilli() - ms), nil
	}
	switch plain {
	case "now":
		return now, nil
	case "yesterday", "tomorrow":
		return now.Add(time.Duration(daysAhead[plain]) * day), nil
	}
	dayText, clockText := "", plain
	if found := dayForm.FindStringSubmatch(plain); found != nil {
		dayText, clockText = found[1], cmp.Or(found[2], "0:00")
	}
	clock, zone, ok := clockOf(clockText)
	if !ok {
		return time.Time{}, errNoTime
	}
	// From here on, a time in UTC stands for what the clock of the zone shows.
	shownNow := shownBy(cmp.Or(zone, now.Location()), now)
	shown := shownNow.Truncate(day).Add(clock)
	if ahead, isWord := daysAhead[dayText]; isWord {
		shown = shown.AddDate(0, 0, ahead)
	} else if dayText != "" {
		start, err := time.Parse(time.DateOnly, dayText)
		if err != nil {
			return time.Time{}, errNoTime
		}
		shown = start.Add(clock)
	} else if shown.After(shownNow) {
		shown = shown.Add(-day)
	}
	return whenShown(cmp.Or(zone, now.Location()), shown, dayText == plain)
}

// msOf reads a duration such as "1h30min", "1.5h" or "2 days".
func msOf(text string) (int64, bool) {
	var ms float64
	for rest := text; rest != ""; {
		part := partForm.FindStringSubmatch(rest)
		if part == nil || units[part[2]] == 0 {
			return 0, false
		}
		count, _ := strconv.ParseFloat(part[1], 64)
		ms += count * float64(units[part[2]].Milliseconds())
		rest = rest[len(part[0]):]
	}
	return int64(math.Round(ms)), text != "" && ms <= agoMsMax
}

// clockOf returns the time since midnight, and the zone if the text names one.
func clockOf(text string) (clock time.Duration, zone *time.Location, ok bool) {
	found := clockForm.FindStringSubmatch(text)
	if found == nil {
		return 0, nil, false
	}
	ok = true
	counted := func(digits string, most int, unit time.Duration) time.Duration {
		count, _ := strconv.Atoi(digits)
		ok = ok && count <= most
		return time.Duration(count) * unit
	}
	clock = counted(found[1], 23, time.Hour) + counted(found[2], 59, time.Minute) + counted(found[3], 59, time.Second) +
		counted((found[4] + "000")[:3], 999, time.Millisecond)
	offset := counted(found[7], 23, time.Hour) + counted(found[8], 59, time.Minute)
	if found[6] == "-" {
		offset = -offset
	}
	if found[5] != "" {
		zone = time.FixedZone("", int(offset.Seconds()))
	}
	return clock, zone, ok
}

func offsetOf(zone *time.Location, at time.Time) time.Duration {
	_, seconds := at.In(zone).Zone()
	return time.Duration(seconds) * time.Second
}

func shownBy(zone *time.Location, at time.Time) time.Time { return at.UTC().Add(offsetOf(zone, at)) }

// whenShown finds when a clock showed a time. Daylight saving skips an hour and repeats one, in some zones at midnight.
func whenShown(zone *time.Location, shown time.Time, isStartOfDay bool) (time.Time, error) {
	early, late := shown.Add(-offsetOf(zone, shown.Add(-day))), shown.Add(-offsetOf(zone, shown.Add(day)))
	isEarly, isLate := shownBy(zone, early).Equal(shown), shownBy(zone, late).Equal(shown)
	switch {
	case isLate && !isEarly:
		return late, nil
	case isStartOfDay, isEarly && (!isLate || late.Equal(early)):
		return early, nil
	}
	return time.Time{}, errDaylightSaving
}
