//! Incidents: what went wrong, and what became of it.

use crate::change::present;
use crate::client::PAGE_SIZE;
use crate::connection::recovery;
use crate::pages::pages;
use crate::{BoxStream, CallOptions, Client, Result, v1};

/// Options of [`Client::incidents`].
#[derive(Clone, Debug, Default)]
pub struct IncidentsOptions {
    /// Options of every call. The deadline is for one page.
    pub call: CallOptions,
    /// List only incidents that are not resolved.
    pub unresolved_only: bool,
    /// Incidents per page. Default 1,000.
    pub page_size: Option<i32>,
}

impl Client {
    /// Yields the incidents, newest first, over all pages.
    pub fn incidents(&self, options: IncidentsOptions) -> BoxStream<v1::Incident> {
        let client = self.clone();
        pages(move |page_token| {
            let (client, options) = (client.clone(), options.clone());
            async move {
                let request = v1::ListIncidentsRequest {
                    volume: client.caller.volume(&options.call),
                    unresolved_only: options.unresolved_only,
                    page_size: options.page_size.unwrap_or(PAGE_SIZE),
                    page_token,
                    ..Default::default()
                };
                let stub = |channel, request| async move { recovery(channel).list_incidents(request).await };
                let page = client.call(request, &options.call, stub).await?;
                Ok((page.incidents, page.next_page_token))
            }
        })
    }

    /// Closes an alarm. Its good state stays for 30 days.
    pub async fn close_incident(&self, incident_id: &str, options: &CallOptions) -> Result<v1::Incident> {
        let request = v1::CloseIncidentRequest {
            volume: self.caller.volume(options),
            incident_id: incident_id.into(),
            ..Default::default()
        };
        let stub = |channel, request| async move { recovery(channel).close_incident(request).await };
        present(self.call(request, options, stub).await?.incident)
    }
}
