//! Captures, their schedules, and what is not protected yet.

use futures_util::{StreamExt, TryStreamExt};

use crate::change::present;
use crate::connection::captures;
use crate::follow::{Followed, follow};
use crate::history::fill_request_id;
use crate::options::CallOptions;
use crate::pages::pages;
use crate::{BoxStream, Client, Result, v1};

/// Protection for files that other programs write; [`Client::captures`]. The path "" is the whole volume. A request
/// that names no volume gets that of the call or of the client.
#[derive(Clone)]
pub struct Captures {
    client: Client,
}

impl Client {
    /// Protection for files that other programs write.
    pub fn captures(&self) -> Captures {
        Captures { client: self.clone() }
    }
}

impl Captures {
    /// Starts a job that gives a revision to everything at and below the path that differs from its history. An empty
    /// request id becomes a new UUID.
    pub async fn start(&self, mut request: v1::StartCaptureRequest, options: &CallOptions) -> Result<v1::Capture> {
        self.client.fill_volume(&mut request.volume, options);
        fill_request_id(&mut request.request_id);
        let stub = |channel, request| async move { captures(channel).start_capture(request).await };
        present(self.client.call(request, options, stub).await?.capture)
    }

    /// Starts a capture and waits for its end. Only the state `Succeeded` means that everything has a revision. To see
    /// its progress, use [`start`](Self::start) and [`watch`](Self::watch).
    pub async fn run(&self, request: v1::StartCaptureRequest, options: &CallOptions) -> Result<v1::Capture> {
        let started = self.start(request, options).await?;
        self.watch(&started.capture_id, options).try_fold(started, |_, capture| async { Ok(capture) }).await
    }

    /// The present state of a capture.
    pub async fn get(&self, capture_id: &str, options: &CallOptions) -> Result<v1::Capture> {
        let request = v1::GetCaptureRequest { capture_id: capture_id.into() };
        let stub = |channel, request| async move { captures(channel).get_capture(request).await };
        present(self.client.call(request, options, stub).await?.capture)
    }

    /// Yields the captures, newest first, over all pages.
    pub fn list(&self, mut request: v1::ListCapturesRequest, options: &CallOptions) -> BoxStream<v1::Capture> {
        self.client.fill_volume(&mut request.volume, options);
        let (client, options) = (self.client.clone(), options.clone());
        pages(move |page_token| {
            let (client, options) = (client.clone(), options.clone());
            let request = v1::ListCapturesRequest { page_token, ..request.clone() };
            async move {
                let stub = |channel, request| async move { captures(channel).list_captures(request).await };
                let page = client.call(request, &options, stub).await?;
                Ok((page.captures, page.next_page_token))
            }
        })
    }

    /// Yields each state of a capture until it ends. It has no deadline, and goes on after a broken connection.
    pub fn watch(&self, capture_id: &str, options: &CallOptions) -> BoxStream<v1::Capture> {
        let followed = Followed::anew(v1::WatchCaptureRequest { capture_id: capture_id.into() });
        let stub = |channel, request| async move { captures(channel).watch_capture(request).await };
        let events = follow(&self.client.caller, options.cancel.clone(), followed, stub);
        Box::pin(events.map(|event| present(event?.capture)))
    }

    /// Asks a capture to stop. What it has stored stays.
    pub async fn cancel(&self, capture_id: &str, options: &CallOptions) -> Result<v1::Capture> {
        let request = v1::CancelCaptureRequest { capture_id: capture_id.into() };
        let stub = |channel, request| async move { captures(channel).cancel_capture(request).await };
        present(self.client.call(request, options, stub).await?.capture)
    }

    /// Yields what has no history, and what other programs have changed or deleted. The last event is the summary. It
    /// has no deadline. After a broken connection it fails; call it again.
    pub fn status(&self, mut request: v1::GetStatusRequest, options: &CallOptions) -> BoxStream<v1::GetStatusResponse> {
        self.client.fill_volume(&mut request.volume, options);
        let stub = |channel, request| async move { captures(channel).get_status(request).await };
        follow(&self.client.caller, options.cancel.clone(), Followed::once(request), stub)
    }

    /// Has a path captured at an interval. An earlier schedule keeps what the request leaves unset.
    pub async fn schedule(
        &self,
        mut request: v1::SetCaptureScheduleRequest,
        options: &CallOptions,
    ) -> Result<v1::CaptureSchedule> {
        self.client.fill_volume(&mut request.volume, options);
        let stub = |channel, request| async move { captures(channel).set_capture_schedule(request).await };
        present(self.client.call(request, options, stub).await?.schedule)
    }

    /// Removes the schedule of a path. Returns false when it had none.
    pub async fn unschedule(&self, path: &str, options: &CallOptions) -> Result<bool> {
        let request =
            v1::DeleteCaptureScheduleRequest { volume: self.client.caller.volume(options), path: path.into() };
        let stub = |channel, request| async move { captures(channel).delete_capture_schedule(request).await };
        Ok(self.client.call(request, options, stub).await?.deleted)
    }

    /// The schedules of the volume, sorted by path.
    pub async fn schedules(&self, options: &CallOptions) -> Result<Vec<v1::CaptureSchedule>> {
        let (mut schedules, mut page_token) = (Vec::new(), String::new());
        loop {
            let volume = self.client.caller.volume(options);
            let request = v1::ListCaptureSchedulesRequest { volume, page_size: 1000, page_token, ..Default::default() };
            let stub = |channel, request| async move { captures(channel).list_capture_schedules(request).await };
            let page = self.client.call(request, options, stub).await?;
            schedules.extend(page.schedules);
            if page.next_page_token.is_empty() {
                return Ok(schedules);
            }
            page_token = page.next_page_token;
        }
    }
}
