//! Small files as editors save them: in UTF-8, with or without a byte-order mark, with any line ends.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

const BYTES_MAX: u64 = 1024 * 1024;

/// Reads a file, with line feeds as line ends.
pub(crate) fn read(file: &Path) -> io::Result<String> {
    let invalid = |problem| io::Error::new(io::ErrorKind::InvalidData, problem);
    let mut bytes = Vec::new();
    if File::open(file)?.take(BYTES_MAX + 1).read_to_end(&mut bytes)? as u64 > BYTES_MAX {
        return Err(invalid("it is larger than 1 MiB"));
    }
    // Zero bytes are valid UTF-8, but mean another encoding, such as UTF-16 without a byte-order mark.
    let text = String::from_utf8(bytes).ok().filter(|text| !text.contains('\0'));
    let text = text.ok_or_else(|| invalid("it is not text in UTF-8: save it as UTF-8"))?;
    Ok(text.strip_prefix('\u{feff}').unwrap_or(&text).replace("\r\n", "\n").replace('\r', "\n"))
}
