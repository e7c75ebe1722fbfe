use std::collections::HashMap;
use std::convert::Infallible;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use futures_util::future::BoxFuture;
use opentelemetry::Context;
use opentelemetry::context::FutureExt;
use opentelemetry::trace::{SpanContext, SpanId, TraceContextExt, TraceFlags, TraceId, TraceState};
use safefile::{Access, Client, ClientOptions, HeldLock, RetryPolicy, Token};
use serde_json::{Value, json};

use crate::args::Args;
use crate::failure::Failure;
use crate::telemetry::instrumented;
use crate::watches::Watch;
use crate::{files, golden, history, locks, recipes, recovery, trees, upload, watches};

/// What outlives a single command, by name: clients, watches and locks.
#[derive(Default)]
pub struct Driver {
    clients: Mutex<HashMap<String, Client>>,
    watches: Mutex<HashMap<String, Watch>>,
    held: Mutex<HashMap<String, HeldLock>>,
    recipes: recipes::Recipes,
}

impl Driver {
    pub fn open(&self, name: &str, mut args: Args) -> Result<Value, Failure> {
        let unless_given = ClientOptions::default();
        let mut retry = RetryPolicy::default();
        if let Some(given) = args.any("retry") {
            let mut given = Args::new(given)?;
            retry = RetryPolicy {
                attempts_max: given.number("attemptsMax")?.unwrap_or(retry.attempts_max),
                time_max: given.ms("timeMsMax")?.unwrap_or(retry.time_max),
                backoff_min: given.ms("backoffMsMin")?.unwrap_or(retry.backoff_min),
                backoff_max: given.ms("backoffMsMax")?.unwrap_or(retry.backoff_max),
            };
            given.end()?;
        }
        let options = ClientOptions {
            addresses: args.texts("addresses")?,
            deadline: args.ms("deadlineMs")?.unwrap_or(unless_given.deadline),
            idle_max: args.ms("idleMs")?.unwrap_or(unless_given.idle_max),
            retry,
            ..unless_given
        };
        let tokens = args.texts("tokens")?;
        let token = match args.text("tokenFile")? {
            Some(file) => Some(Token::from_fn(move || std::future::ready(std::fs::read_to_string(&file)))),
            None if tokens.is_empty() => args.text("token")?.map(Token::from),
            None => Some(in_turn(tokens)),
        };
        let access = Access {
            ca: args.text("ca")?.map(Into::into),
            certificate: args.text("certificate")?.map(Into::into),
            key: args.text("key")?.map(Into::into),
            server_name: args.text("serverName")?,
            token,
        };
        args.end()?;
        lock(&self.clients).insert(name.into(), instrumented(Client::with_access(options, access)?));
        Ok(json!({}))
    }

    pub async fn run(&self, name: &str, verb: &str, mut args: Args) -> Result<Value, Failure> {
        let context = match args.text("traceparent")? {
            Some(traceparent) => remote(&traceparent)?,
            None => Context::current(),
        };
        // Unoptimised, `dispatch` takes half a megabyte of stack, so it must not be a part of the recursion.
        if verb == "within" {
            return self.within(name, &self.client(name)?, args).with_context(context).await;
        }
        self.dispatch(name, verb, args).with_context(context).await
    }

    fn client(&self, name: &str) -> Result<Client, Failure> {
        lock(&self.clients).get(name).cloned().ok_or_else(|| Failure::other(format!("no client {name:?}")))
    }

    /// Runs steps in the scope of a lock. The future is boxed because a step may be `within` again.
    fn within<'a>(
        &'a self,
        name: &'a str,
        client: &'a Client,
        mut args: Args,
    ) -> BoxFuture<'a, Result<Value, Failure>> {
        Box::pin(async move {
            let steps = args.list("steps")?;
            let (targets, options) = locks::lock_options(&mut args)?;
            args.end()?;
            let mut values = Ok(Vec::new());
            let work = async |_: &HeldLock| {
                values = Box::pin(self.steps(name, steps)).await;
                Ok(())
            };
            let held = client.locks().with_lock(targets, &options, work).await;
            // The failure of a step comes before that of the lock.
            let values = values?;
            held?;
            Ok(json!({"values": values}))
        })
    }

    async fn steps(&self, name: &str, steps: Vec<Args>) -> Result<Vec<Value>, Failure> {
        let mut values = Vec::new();
        for mut step in steps {
            let verb = step.text_or_empty("verb")?;
            let args = Args::new(step.any("args").unwrap_or(json!({})))?;
            step.end()?;
            values.push(self.run(name, &verb, args).await?);
        }
        Ok(values)
    }

    async fn dispatch(&self, name: &str, verb: &str, mut args: Args) -> Result<Value, Failure> {
        match verb {
            "golden" => return golden::golden(args),
            "watchNext" => return watches::next(args, &self.watches).await,
            "watchStop" => return watches::stop(args, &self.watches),
            "held" => return locks::held(args, &self.held),
            "unhold" => return locks::unhold(args, &self.held).await,
            "troubles" => return self.recipes.troubles(args),
            "resign" => return self.recipes.resign(args),
            "threads" => return Ok(json!({"count": tokio::runtime::Handle::current().metrics().num_alive_tasks()})),
            "sleep" => {
                let time = args.ms("ms")?.unwrap_or_default();
                args.end()?;
                tokio::time::sleep(time).await;
                return Ok(json!({}));
            }
            "close" => {
                args.end()?;
                if let Some(client) = lock(&self.clients).remove(name) {
                    client.close();
                }
                return Ok(json!({}));
            }
            _ => {}
        }
        let client = &self.client(name)?;
        match verb {
            "readFiles" | "readTree" => recipes::read(client, verb, args).await,
            "nextState" => self.recipes.next_state(client, args).await,
            "changes" => recipes::changes(client, args).await,
            "lead" => self.recipes.lead(client, args).await,
            "leader" => recipes::leader(client, args).await,
            "time" => crate::timing::timing(client, args).await,
            "stat" => files::stat(client, args).await,
            "list" => files::list(client, args).await,
            "read" => files::read(client, args).await,
            "download" => files::download(client, args).await,
            "write" => files::write(client, args).await,
            "upload" => upload::upload(client, args).await,
            "update" => files::update(client, args).await,
            "append" => files::append(client, args).await,
            "patch" => files::patch(client, args).await,
            "setAttributes" => files::set_attributes(client, args).await,
            "move" => files::move_file(client, args).await,
            "copy" => files::copy(client, args).await,
            "makeDirectory" => files::make_directory(client, args).await,
            "remove" => files::remove(client, args).await,
            "transaction" => files::transaction(client, args).await,
            "changeTree" => trees::change_tree(client, args).await,
            "revisions" => recovery::revisions(client, args).await,
            "readRevision" => recovery::read_revision(client, args).await,
            "rollback" => recovery::rollback(client, args).await,
            "startRestore" => recovery::start_restore(client, args).await,
            "runRestore" => recovery::run_restore(client, args).await,
            "runUndo" => recovery::run_undo(client, args).await,
            "waitForRestore" => recovery::wait_for_restore(client, args).await,
            "watchRestore" => recovery::watch_restore(client, args).await,
            "watch" => watches::watch(client, args, &self.watches).await,
            "acquire" => locks::acquire(client, args).await,
            "renew" => locks::renew(client, args).await,
            "release" => locks::release(client, args).await,
            "listLocks" => locks::list(client, args).await,
            "breakLock" => locks::break_lock(client, args).await,
            "hold" => locks::hold(client, args, &self.held).await,
            _ => history::run(client, verb, args).await,
        }
    }
}

pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Makes a context with the remote span of a `traceparent`.
fn remote(traceparent: &str) -> Result<Context, Failure> {
    let invalid = |_| Failure::other(format!("{traceparent:?} is no traceparent"));
    let mut fields = traceparent.split('-').skip(1).map(String::from);
    let mut field = || fields.next().unwrap_or_default();
    let trace_id = TraceId::from_hex(&field()).map_err(invalid)?;
    let span_id = SpanId::from_hex(&field()).map_err(invalid)?;
    let flags = TraceFlags::new(u8::from_str_radix(&field(), 16).map_err(invalid)?);
    let span = SpanContext::new(trace_id, span_id, flags, true, TraceState::default());
    Ok(Context::new().with_remote_span_context(span))
}

/// Gives the next token each time, and the last one for ever.
fn in_turn(tokens: Vec<String>) -> Token {
    let asked = AtomicUsize::new(0);
    Token::from_fn(move || {
        let at = asked.fetch_add(1, Ordering::Relaxed).min(tokens.len() - 1);
        let token = tokens[at].clone();
        async { Ok::<_, Infallible>(token) }
    })
}
