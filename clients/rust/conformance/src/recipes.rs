//! The verbs for states, changes and leaders.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};

use futures_util::{StreamExt, TryStreamExt};
use safefile::tonic::Code;
use safefile::{
    BoxStream, CancellationToken, Client, LeadOptions, Leadership, State, StateOptions, Trouble, WatchOptions,
};
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::args::Args;
use crate::content::seen;
use crate::driver::lock;
use crate::failure::Failure;
use crate::message::message;
use crate::options::call_options;

type Done = Result<Value, Failure>;

#[derive(Default)]
pub struct Recipes {
    followers: Mutex<HashMap<String, BoxStream<Arc<State>>>>,
    leads: Mutex<HashMap<String, CancellationToken>>,
    troubles: Arc<Mutex<HashMap<String, Vec<String>>>>,
}

impl Recipes {
    fn recorder(&self, handle: &str) -> impl Fn(Option<Trouble>) + use<> {
        let (troubles, handle) = (self.troubles.clone(), handle.to_string());
        move |trouble| {
            let word = trouble.map_or("over".into(), |it| {
                it.error.reason.unwrap_or("unanswered".into()) + it.work_error.map_or("", |_| "+work")
            });
            lock(&troubles).entry(handle.clone()).or_default().push(word);
        }
    }

    pub fn troubles(&self, mut args: Args) -> Done {
        let handle = args.text_or_empty("handle")?;
        args.end()?;
        Ok(json!({"troubles": lock(&self.troubles).entry(handle).or_default().join(" ")}))
    }

    pub async fn next_state(&self, client: &Client, mut args: Args) -> Done {
        let (path, handle, call) =
            (args.text_or_empty("path")?, args.text_or_empty("handle")?, call_options(&mut args)?);
        args.end()?;
        let options = StateOptions::from(call).on_trouble(self.recorder(&handle));
        let mut states = lock(&self.followers).remove(&handle).unwrap_or_else(|| client.follow(&path, options));
        let next = states.try_next().await?.ok_or_else(|| Failure::other("the states ended"))?;
        lock(&self.followers).insert(handle, states);
        state(&next)
    }

    pub async fn lead(&self, client: &Client, mut args: Args) -> Done {
        let (name, target) = (args.text_or_empty("path")?, &args.text_or_empty("target")?);
        let (pause, appends) = (args.ms("pauseMs")?.unwrap_or_default(), args.number("appends")?.unwrap_or(u64::MAX));
        let timer = call_options(&mut args)?.cancel.unwrap_or_default();
        let cancel = timer.child_token();
        let (handle, last_error) = (args.text_or_empty("handle")?, &args.text_or_empty("lastError")?);
        lock(&self.leads).insert(handle.clone(), cancel.clone());
        let options = LeadOptions::default().owner(args.text_or_empty("owner")?).cancel(cancel.clone());
        let options = args.ms("ttlMs")?.into_iter().fold(options, LeadOptions::ttl).on_trouble(self.recorder(&handle));
        let (ignores_errors, lingers, resigned) = (args.flag("ignoresErrors")?, args.flag("lingers")?, &cancel);
        args.end()?;
        let mut terms = 0;
        let work = |term: Leadership| {
            terms += 1;
            async move {
                for count in 1..=appends {
                    let appended = client.append(target, format!("{}\n", term.fencing_token), Default::default()).await;
                    if !ignores_errors {
                        appended?;
                    }
                    if count < appends && term.ended.run_until_cancelled(sleep(pause)).await.is_none() {
                        break;
                    }
                }
                if lingers {
                    resigned.cancelled().await;
                }
                if last_error.is_empty() { Ok(()) } else { Err(safefile::Error::Function(last_error.clone().into())) }
            }
        };
        if let Err(error) = client.lead(&name, work, options).await {
            let has_resigned = cancel.is_cancelled() && !timer.is_cancelled();
            if !has_resigned || error.service().is_none_or(|it| it.code != Code::Cancelled) {
                return Err(error.into());
            }
        }
        Ok(json!({"terms": terms}))
    }

    pub fn resign(&self, mut args: Args) -> Done {
        let handle = args.text_or_empty("handle")?;
        args.end()?;
        lock(&self.leads).remove(&handle).ok_or_else(|| Failure::other(format!("no lead {handle:?}")))?.cancel();
        Ok(json!({}))
    }
}

pub async fn read(client: &Client, verb: &str, mut args: Args) -> Done {
    let (paths, tree) = (args.texts("paths")?, args.text_or_empty("path")?);
    let options = StateOptions::from(call_options(&mut args)?).without_contents(args.flag("withoutContents")?);
    let text_of = args.text_or_empty("textOf")?;
    args.end()?;
    let read = if verb == "readTree" {
        client.read_tree(&tree, &options).await
    } else {
        client.read_files(&paths, &options).await
    };
    if text_of.is_empty() {
        return state(&read?);
    }
    Ok(read?.text(&text_of)?.map_or(json!({}), |text| json!({"text": text})))
}

pub async fn changes(client: &Client, mut args: Args) -> Done {
    let (path, count) = (args.text_or_empty("path")?, args.number("count")?.unwrap_or(usize::MAX));
    let options = WatchOptions {
        volume: None,
        cancel: call_options(&mut args)?.cancel,
        recursive: args.flag("recursive")?,
        resume_token: args.text_or_empty("resumeToken")?,
    };
    args.end()?;
    let changes = client.changes(&path, options).await?.take(count);
    let changes = changes
        .map_ok(|it| json!({"path": it.revision.path, "deleted": it.deleted, "endsOperation": it.ends_operation}));
    Ok(json!({"changes": changes.try_collect::<Vec<_>>().await?}))
}

pub async fn leader(client: &Client, mut args: Args) -> Done {
    let (name, options) = (args.text_or_empty("path")?, call_options(&mut args)?);
    args.end()?;
    let Some(found) = client.leader(&name, &options).await? else { return Ok(json!({})) };
    Ok(json!({"lock": message("safefile.v1.Lock", &found)?}))
}

fn state(state: &State) -> Done {
    let mut found = Vec::new();
    for (path, file) in &state.files {
        let info = message("safefile.v1.FileInfo", &file.info)?;
        found.push(json!({"path": path, "file": info, "content": seen(&file.content)}));
    }
    Ok(json!({"found": found, "missing": state.missing, "resumeToken": state.resume_token}))
}
