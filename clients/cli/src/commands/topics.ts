/** Help paragraphs that apply to all commands, by heading. They appear in the help, the reference and the man page. */
export const TOPICS: Readonly<Record<string, readonly string[]>> = {
  Paths: [
    "Paths count from the root of the volume: `team/a.txt` and `/team/a.txt` are the same file, and `/` or `.` is the whole volume.",
    'A path of this host that lies in the volume means that file, if it is absolute or begins with `..`: `/mnt/shared/team/a.txt`, or `"$PWD"`. In `/mnt`, `shared/team/a.txt` works too, if that file exists or has existed. Any other path counts from the root of the volume, and never from the working directory.',
    "A path with two meanings is refused with exit code 2, and the message has a spelling for each. That is a relative path whose first name also exists in the working directory, if that lies below the root of the volume; for a change, also a path that once existed there. It is `/mnt/shared/a` if the volume has its own `mnt/shared`. For a command that changes or captures something, it is also `~/out`, and an absolute path outside the volume whose first name exists on this host, as `/tmp/out`. On a terminal, a change of a relative path asks instead.",
    "A path that begins with `/./` always counts from the root of the volume: `/./tmp/out`. Use that in scripts for paths that they do not know in advance.",
  ],
  Times: [
    "A duration is `500ms`, `30s`, `10min`, `2h`, `1d`, `8w`, `1y`, `1h30min`, `1.5h` or `'2 hours'`. `10m` is minutes, too. The options that say how long history stays refuse it, because other backup programs read it as months.",
    "A time is a duration ago, `now`, `yesterday` (24 hours ago), `10:30` (when the clock last showed that), `'yesterday 10:30'`, `today` or `2026-05-04` (the start of the day), `'2026-05-04 13:00'` or `2026-05-04T13:00:00Z`. For `--expires`, durations and times of day lie ahead.",
    "A zone is `Z`, `UTC`, `+02:00` or `+0200`. A time without one is local, and the command says how it has read it. Printed times are in UTC, and end in `Z`.",
  ],
};
