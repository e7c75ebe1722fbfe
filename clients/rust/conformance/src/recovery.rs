use futures_util::TryStreamExt;
use safefile::{AsOf, Client, ListOptions, Overwrite, Point, RestoreEvent, RestoreOptions, WatchRestoreOptions, v1};
use serde_json::{Value, json};

use crate::args::Args;
use crate::content::seen;
use crate::failure::Failure;
use crate::files::read_options;
use crate::message::{message, messages, optional, result};
use crate::options::{call_options, cancel, change_options};

type Done = Result<Value, Failure>;

pub async fn revisions(client: &Client, mut args: Args) -> Done {
    let path = args.text_or_empty("path")?;
    let options = ListOptions {
        call: call_options(&mut args)?,
        recursive: args.flag("recursive")?,
        page_size: args.number("pageSize")?,
    };
    args.end()?;
    let revisions: Vec<_> = client.revisions(&path, options).try_collect().await?;
    Ok(json!({"revisions": messages("Revision", &revisions)?}))
}

pub async fn read_revision(client: &Client, mut args: Args) -> Done {
    let (path, revision) = (args.text_or_empty("path")?, args.int("revision")?.unwrap_or_default());
    let options = read_options(&mut args)?;
    args.end()?;
    let (bytes, revision) = client.read_revision(&path, revision, &options).await?;
    Ok(json!({"revision": message("safefile.v1.Revision", &revision)?, "content": seen(&bytes)}))
}

pub async fn rollback(client: &Client, mut args: Args) -> Done {
    let (path, revision) = (args.text_or_empty("path")?, args.int("revision")?.unwrap_or_default());
    let options = change_options(&mut args)?;
    args.end()?;
    Ok(json!({"result": result(&client.rollback(&path, revision, options).await?)?}))
}

fn restore_args(mut args: Args) -> Result<(String, Point, RestoreOptions), Failure> {
    let path = args.text_or_empty("path")?;
    let point = (args.time("asOfTime")?, args.text("asOfOperation")?, args.text("asOfSnapshot")?);
    let options = RestoreOptions {
        call: call_options(&mut args)?,
        tree: args.flag("tree")?,
        overwrite: match args.text("overwrite")?.as_deref() {
            None | Some("always") => Overwrite::Always,
            Some("never") => Overwrite::Never,
            Some(other) => return Err(Failure::other(format!("overwrite cannot be {other:?}"))),
        },
        include: args.texts("include")?,
        exclude: args.texts("exclude")?,
        delete_extra: args.flag("deleteExtra")?,
        target_path: args.text("targetPath")?,
        dry_run: args.flag("dryRun")?,
        request_id: args.text("requestId")?,
        priority: args.number("priority")?.unwrap_or_default(),
        labels: args.object("labels")?,
    };
    args.end()?;
    let point = match point {
        (Some(time), None, None) => Point::Time(time),
        (None, Some(id), None) => Point::Operation(id),
        (None, None, Some(name)) => Point::Snapshot(name),
        _ => return Err(Failure::other("one point is needed")),
    };
    Ok((path, point, options))
}

pub async fn run_restore(client: &Client, args: Args) -> Done {
    let (path, point, options) = restore_args(args)?;
    let mut progress = Vec::new();
    let restore = client.run_restore(&path, point, options, collecting(&mut progress)).await?;
    awaited(&restore, &progress)
}

pub async fn run_undo(client: &Client, mut args: Args) -> Done {
    let (path, options) = (args.text_or_empty("path")?, call_options(&mut args)?);
    let changes = v1::UndoSelector { operation_id: args.text_or_empty("operationId")?, ..Default::default() };
    args.end()?;
    let mut progress = Vec::new();
    let restore = client.run_undo(&path, changes, &options, collecting(&mut progress)).await?;
    awaited(&restore, &progress)
}

pub async fn wait_for_restore(client: &Client, mut args: Args) -> Done {
    let (restore_id, options) = (args.text_or_empty("restoreId")?, call_options(&mut args)?);
    args.end()?;
    let mut progress = Vec::new();
    let restore = client.wait_for_restore(&restore_id, &options, collecting(&mut progress)).await?;
    awaited(&restore, &progress)
}

fn collecting(all: &mut Vec<v1::RestoreProgress>) -> impl FnMut(RestoreEvent<'_>) {
    |event| {
        if let RestoreEvent::Progress(progress) = event {
            all.push(progress.clone());
        }
    }
}

fn awaited(restore: &v1::Restore, progress: &[v1::RestoreProgress]) -> Done {
    Ok(json!({"restore": message("safefile.v1.Restore", restore)?, "progress": messages("RestoreProgress", progress)?}))
}

pub async fn start_restore(client: &Client, args: Args) -> Done {
    let (path, point, options) = restore_args(args)?;
    let started = match point {
        Point::Time(time) => client.start_restore(&path, AsOf::Time(time), options).await?,
        Point::Operation(id) => client.start_restore(&path, AsOf::Operation(id), options).await?,
        other => client.start_restore_at(&path, other, options).await?,
    };
    let restore = optional("Restore", started.restore.as_ref())?;
    Ok(json!({"restoreId": started.restore_id, "restore": restore}))
}

pub async fn watch_restore(client: &Client, mut args: Args) -> Done {
    let restore_id = args.text_or_empty("restoreId")?;
    let options = WatchRestoreOptions { cancel: cancel(&mut args)?, cursor: args.text_or_empty("cursor")? };
    // The deadline is read and ignored: a watch lasts as long as the restore.
    args.ms("deadlineMs")?;
    args.end()?;
    let events: Vec<_> = client.watch_restore(&restore_id, options).try_collect().await?;
    Ok(json!({"events": messages("WatchRestoreResponse", &events)?}))
}
