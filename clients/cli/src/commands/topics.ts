/** Help paragraphs that apply to all commands, by heading. They appear in the help, the reference and the man page. */
export const TOPICS: Readonly<Record<string, readonly string[]>> = {
  Paths: [
    "Paths count from the root of the volume: `team/a.txt` and `/team/a.txt` are the same file, and `/` or `.` is the whole volume.",
    'A path of this host that lies in the volume means that file, if it is absolute or begins with `..`: `/mnt/shared/team/a.txt`, or `"$PWD"`. In `/mnt`, `shared/team/a.txt` works too, if that file exists or has existed. Any other path counts from the root of the volume, and never from the working directory.',
    "A path that may have two meanings is refused with exit code 2, and the message has a spelling for each. If the working directory lies below the root of the volume, that is every relative path of a change, also in a dry run and in the steps of `tx`. Other commands there refuse a relative path whose first name exists in the working directory. `/mnt/shared/a` is refused if the volume has its own `mnt/shared`.",
    "An absolute path outside the volume whose first name exists on this host, such as `/home/ada/notes`, is the volume's if the volume has that first name or once had the path, and the whole path does not exist on the host. Otherwise a command that changes or captures something refuses it, as it refuses `~/out`.",
    "A path that begins with `/./` always counts from the root of the volume: `/./tmp/out`. Use that in scripts for paths that they do not know in advance.",
  ],
  Times: [
    "A duration is `500ms`, `30s`, `10min`, `2h`, `1d`, `8w`, `1y`, `1h30min`, `1.5h` or `'2 hours'`. `10m` is minutes, too. The options that say how long history stays refuse it, because other backup programs read it as months.",
    "A time is a duration ago, `now`, `yesterday` (24 hours ago), `10:30` (when the clock last showed that), `'yesterday 10:30'`, `today` or `2026-05-04` (the start of the day), `'2026-05-04 13:00'` or `2026-05-04T13:00:00Z`. For `--expires`, durations and times of day lie ahead.",
    "A zone is `Z`, `UTC`, `+02:00` or `+0200`. A time without one is local, and the command says how it has read it. Printed times are in UTC, and end in `Z`.",
  ],
};
