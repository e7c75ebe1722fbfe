//! Tests of the whole client. Those that need a replica are ignored unless `dev.sh test` is given one, as the
//! conformance suite does.

mod busy;
mod changes;
mod channel_options;
mod environment;
mod failover;
mod file_writer;
mod health;
mod incidents;
mod lead_fencing;
mod own_locks;
mod update;

use std::os::unix::fs::{MetadataExt, chown};
use std::path::PathBuf;
use std::process::Command;
use std::{env, fs};

use uuid::Uuid;

use crate::Client;

/// A directory of one test on the volume of the replica.
struct Site {
    client: Client,
    directory: String,
}

impl Site {
    fn new() -> Self {
        let site = Site { client: Client::new(address()).unwrap(), directory: format!("rust-{}", Uuid::new_v4()) };
        fs::create_dir(site.on_disk("")).unwrap();
        // The replica runs as the owner of the volume, also when this test runs as root.
        let owner = fs::metadata(volume()).unwrap();
        chown(site.on_disk(""), Some(owner.uid()), Some(owner.gid())).unwrap();
        site
    }

    fn path(&self, name: &str) -> String {
        format!("{}/{name}", self.directory)
    }

    fn on_disk(&self, name: &str) -> PathBuf {
        volume().join(self.path(name))
    }

    fn text(&self, name: &str) -> String {
        fs::read_to_string(self.on_disk(name)).unwrap()
    }
}

fn address() -> String {
    env::var("SAFEFILE_TEST_ADDRESS").unwrap()
}

fn volume() -> PathBuf {
    env::var_os("SAFEFILE_TEST_VOLUME").unwrap().into()
}

#[test]
#[ignore = "needs a replica"]
fn the_first_program_of_the_readme_runs() {
    let (_, rest) = include_str!("../README.md").split_once("```rust\n").unwrap();
    let (program, _) = rest.split_once("```").unwrap();
    assert_eq!(program, include_str!("../examples/first.rs"));
    assert!(program.lines().count() <= 12);
    // With CARGO_BUILD_BUILD_DIR, the examples do not lie beside this test's own program.
    let built = concat!(env!("CARGO_MANIFEST_DIR"), "/target/debug/examples/first");
    let before = fs::read_to_string(volume().join("hello.txt")).unwrap_or_default();
    for _ in 0..2 {
        assert!(Command::new(built).env_clear().env("SAFEFILE_ADDRESS", address()).status().unwrap().success());
    }
    assert_eq!(fs::read_to_string(volume().join("hello.txt")).unwrap(), before + "hello\nhello\n");
}
