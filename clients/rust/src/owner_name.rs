use std::ffi::OsStr;
use std::path::PathBuf;
use std::{env, process};

/// Twice this and a pid fit into the 128 characters that the service takes.
const PART_BYTES_MAX: usize = 56;

/// The default name of a lock's holder: `PROGRAM@HOST:PID`.
pub(crate) fn owner_name() -> String {
    let program = PathBuf::from(env::args_os().next().unwrap_or_default());
    let program = shortened(program.file_name().unwrap_or(OsStr::new("rust")));
    format!("{program}@{}:{}", shortened(&gethostname::gethostname()), process::id())
}

fn shortened(name: &OsStr) -> String {
    let name = name.to_string_lossy();
    let fitting = name.char_indices().take_while(|(at, letter)| at + letter.len_utf8() <= PART_BYTES_MAX);
    fitting.map(|(_, letter)| if letter.is_control() { '?' } else { letter }).collect()
}
