//! A real cluster for a test, from `safefile-server dev`.

use std::io::{self, BufRead, BufReader};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use std::{env, thread};

use tokio::task::spawn_blocking;
use tokio::time::timeout;
use yaml_rust2::YamlLoader;

use crate::{Client, ClientOptions};

const READY_MAX: Duration = Duration::from_secs(120);

/// Running replicas on an empty volume. They end when this is dropped, or when this process is killed.
pub struct Cluster {
    /// A client of all replicas.
    pub client: Client,
    /// The `host:port` of each replica.
    pub addresses: Vec<String>,
    /// The first process of each replica. A killed replica starts again at its address.
    pub pids: Vec<u32>,
    /// The URL of the web console.
    pub console: String,
    /// The directory with the files.
    pub volume: PathBuf,
    server: Child,
}

impl Cluster {
    /// Starts one replica by `safefile-server` from the PATH. A failed test shows the server's log.
    pub async fn start() -> io::Result<Self> {
        Cluster::start_with(1, &[]).await
    }

    /// Starts several replicas, with further variables such as settings. They inherit no `SAFEFILE_*` variable.
    pub async fn start_with(replicas: u32, variables: &[(&str, &str)]) -> io::Result<Self> {
        let advice = "Install the server, and put it on the PATH.";
        let mut server = Command::new("safefile-server")
            .args(["dev", "--json", "--until-stdin-closes", &format!("--replicas={replicas}")])
            .env_clear()
            .envs(env::vars_os().filter(|(name, _)| !name.as_encoded_bytes().starts_with(b"SAFEFILE_")))
            .envs(variables.iter().copied())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .map_err(|error| io::Error::new(error.kind(), format!("safefile-server: {error}. {advice}")))?;
        let (output, log) = server.stdout.take().zip(server.stderr.take()).expect("both are piped");
        // The test harness captures `eprintln`, also in this thread.
        let logging =
            thread::spawn(|| BufReader::new(log).lines().map_while(Result::ok).for_each(|it| eprintln!("{it}")));
        let ready = timeout(READY_MAX, spawn_blocking(|| BufReader::new(output).lines().next())).await;
        // JSON is YAML.
        let facts = ready.ok().and_then(|line| YamlLoader::load_from_str(&line.ok()??.ok()?).ok()?.pop());
        let Some(facts) = facts else {
            server.kill().and_then(|()| server.wait())?;
            logging.join().ok();
            return Err(io::Error::other("safefile-server dev did not start. Its log is on standard error."));
        };
        let text = |name: &str| facts[name].as_str().unwrap_or_default().to_string();
        let addresses: Vec<_> = facts["addresses"].clone().into_iter().filter_map(|it| it.into_string()).collect();
        let pids = facts["pids"].clone().into_iter().filter_map(|it| it.as_i64()?.try_into().ok()).collect();
        let client = Client::with_options(ClientOptions { addresses: addresses.clone(), ..Default::default() })?;
        Ok(Cluster { client, addresses, pids, console: text("console"), volume: text("volume").into(), server })
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.client.close();
        // This closes the server's standard input, and waits until it has removed the volume.
        self.server.wait().ok();
    }
}
