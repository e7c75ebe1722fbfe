use std::io::{self, Read};
use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};

use crate::{Error, Result};

/// A person may have to log in.
const RUN_MAX: Duration = Duration::from_secs(10 * 60);
const OUTPUT_BYTES_MAX: u64 = 64 * 1024;
/// How often a program that has closed its output is asked whether it has ended.
const LOOK: Duration = Duration::from_millis(5);

/// Gets tokens from a program, such as the login of a company. A token is kept until the service refuses it.
pub(crate) struct TokenCommand {
    /// The program and its arguments.
    words: Vec<String>,
    token: Mutex<Option<String>>,
    /// Calls that need a token at the same time share one run.
    turn: tokio::sync::Mutex<()>,
}

impl TokenCommand {
    /// Runs the program once, so that a login does not count against the deadline of a call.
    pub(crate) async fn start(words: Vec<String>) -> Result<Self> {
        let command = TokenCommand { words, token: Mutex::default(), turn: Default::default() };
        command.token().await?;
        Ok(command)
    }

    pub(crate) async fn token(&self) -> Result<String> {
        let _turn = self.turn.lock().await;
        let kept = self.kept().clone();
        if let Some(token) = kept {
            return Ok(token);
        }
        let printed = timeout(RUN_MAX, self.run()).await.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
        let failed = |error| Error::Configuration(format!("the tokenCommand {} gave no token: {error}", self.words[0]));
        let token = printed.map_err(failed)?;
        *self.kept() = Some(token.clone());
        Ok(token)
    }

    pub(crate) fn forget(&self) {
        *self.kept() = None;
    }

    fn kept(&self) -> MutexGuard<'_, Option<String>> {
        self.token.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// It does without tokio's processes, which need a driver for signals in the program's runtime.
    async fn run(&self) -> io::Result<String> {
        let mut command = Command::new(&self.words[0]);
        let mut child = KillOnDrop(command.args(&self.words[1..]).stdin(Stdio::null()).stdout(Stdio::piped()).spawn()?);
        let output = child.0.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?;
        let (sender, printed) = oneshot::channel();
        thread::Builder::new()
            .spawn(move || sender.send(io::read_to_string(output.take(OUTPUT_BYTES_MAX + 1))).ok())?;
        let printed = printed.await.map_err(io::Error::other)??;
        if printed.len() as u64 > OUTPUT_BYTES_MAX {
            return Err(io::Error::other("it printed more than 64 KiB"));
        }
        loop {
            match child.0.try_wait()? {
                Some(status) if status.success() => return Ok(printed.trim().into()),
                Some(status) => return Err(io::Error::other(format!("it ended with {status}"))),
                None => sleep(LOOK).await,
            }
        }
    }
}

struct KillOnDrop(Child);

impl Drop for KillOnDrop {
    fn drop(&mut self) {
        if self.0.kill().is_ok() {
            self.0.wait().ok();
        }
    }
}
