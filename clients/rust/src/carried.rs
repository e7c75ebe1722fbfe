use std::future::Future;

use tonic::{Request, Response, Status};

use crate::call::CallContext;
use crate::change::{check_guards, mutation_options};
use crate::channel::Channel;
use crate::options::ChangeOptions;
use crate::own_locks::{Obstacle, lock_ids};
use crate::{Client, Result, v1};

/// The fields that every request for a change has.
pub(crate) struct Carried {
    pub(crate) volume: String,
    pub(crate) options: Option<v1::MutationOptions>,
    pub(crate) sent: Sent,
}

/// What the errors of a change need to know of its request.
pub(crate) struct Sent {
    pub(crate) id: String,
    pub(crate) obstacle: Obstacle,
}

impl Carried {
    /// All locks in scope fence a change of `paths`. It passes one of them, unless it names another.
    pub(crate) fn new(client: &Client, change: &ChangeOptions, paths: &[&str]) -> Self {
        let (volume, mut options) = (client.caller.volume(&change.call), mutation_options(change));
        client.caller.own_locks.claim(lock_ids!(options), &volume, paths);
        let obstacle = client.caller.own_locks.obstacle(&volume, paths, &options.lock_id);
        Carried { volume, sent: Sent { id: options.request_id.clone(), obstacle }, options: Some(options) }
    }
}

impl Client {
    pub(crate) async fn change<I, O, F, R>(&self, change: &ChangeOptions, sent: &Sent, request: I, stub: F) -> Result<O>
    where
        I: Clone,
        F: Fn(Channel, Request<I>) -> R,
        R: Future<Output = Result<Response<O>, Status>>,
    {
        check_guards(change)?;
        let context = CallContext {
            deadline: self.caller.deadline(&change.call, change.lock_wait),
            cancel: change.call.cancel.as_ref(),
            request_id: Some(&sent.id),
        };
        self.caller.unary(context, request, stub).await.map_err(|error| sent.obstacle.explain(error))
    }
}
