//! The locks that a client holds, and which of them a change uses without being told.

use std::collections::HashMap;
use std::future::Future;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use crate::call::far;
use crate::{Error, v1};

tokio::task_local! {
    /// The locks around the future that is being polled, the innermost last.
    static SCOPE: Vec<(OwnLocks, Arc<v1::Lock>)>;
}

/// The locks that a client and its clones have acquired, by id, each with the time at which it expires.
#[derive(Clone, Default)]
pub(crate) struct OwnLocks(Arc<Mutex<HashMap<String, (v1::Lock, Instant)>>>);

impl OwnLocks {
    /// Notes a lock that was acquired or renewed.
    pub(crate) fn note(&self, lock: &v1::Lock) {
        let remaining = lock.remaining.and_then(|it| Duration::try_from(it).ok()).unwrap_or_default();
        self.lasting().insert(lock.lock_id.clone(), (lock.clone(), far(remaining)));
    }

    pub(crate) fn forget(&self, lock_id: &str) {
        self.lasting().remove(lock_id);
    }

    /// Runs `work` so that its changes through this client find `lock`.
    pub(crate) async fn scope<F: Future>(&self, lock: &v1::Lock, work: F) -> F::Output {
        let mut locks = SCOPE.try_with(Vec::clone).unwrap_or_default();
        locks.push((self.clone(), Arc::new(lock.clone())));
        SCOPE.scope(locks, work).await
    }

    /// The innermost lock in scope that a change of `paths` would wait for. A lost lock counts, too: the change must
    /// fail, and not go on without it.
    pub(crate) fn in_scope(&self, volume: &str, paths: &[&str]) -> Option<String> {
        let fits = |(owner, lock): &&(OwnLocks, Arc<v1::Lock>)| {
            Arc::ptr_eq(&owner.0, &self.0) && meeting(lock, volume, paths).any(|it| it.mode() != v1::LockMode::Shared)
        };
        SCOPE.try_with(|locks| locks.iter().rev().find(fits).map(|(_, lock)| lock.lock_id.clone())).ok().flatten()
    }

    /// Gives a request with a field `lock_id` the lock in scope, unless it names one.
    pub(crate) fn fill(&self, lock_id: &mut String, volume: &str, paths: &[&str]) {
        if lock_id.is_empty() {
            *lock_id = self.in_scope(volume, paths).unwrap_or_default();
        }
    }

    /// A lock of this client, other than `used`, that a call about `paths` may have to wait for.
    pub(crate) fn obstacle(&self, volume: &str, paths: &[&str], used: &str) -> Obstacle {
        let is_in_the_way = |lock: &&v1::Lock| lock.lock_id != used && meeting(lock, volume, paths).next().is_some();
        let lock_id = self.lasting().values().map(|(lock, _)| lock).find(is_in_the_way).map(|it| it.lock_id.clone());
        Obstacle { locks: self.clone(), lock_id }
    }

    fn lasting(&self) -> MutexGuard<'_, HashMap<String, (v1::Lock, Instant)>> {
        let mut locks = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let now = Instant::now();
        locks.retain(|_, (_, ends_at)| *ends_at > now);
        locks
    }
}

/// The client's own lock in the way of a call, if there is one.
pub(crate) struct Obstacle {
    locks: OwnLocks,
    lock_id: Option<String>,
}

impl Obstacle {
    /// Names the lock in the error of a call that has waited in vain.
    pub(crate) fn explain(&self, mut failure: Error) -> Error {
        if (failure.is_reason("LOCK_TIMEOUT") || failure.is_reason("LOCK_DEADLOCK"))
            && let Error::Service(error) = &mut failure
            && let Some(id) = &self.lock_id
            && self.locks.lasting().contains_key(id)
        {
            error.message += &format!(
                " This client itself holds the lock {id} there. A change passes one exclusive lock: make it inside \
                 HeldLock::scope, or give it that lock_id. Otherwise release the lock first."
            );
            error.metadata.insert("own_lock_id".into(), id.clone());
        }
        failure
    }
}

/// The targets of a lock that cover one of `paths`, or lie below one. The volume "" is the replica's only one.
fn meeting<'a>(lock: &'a v1::Lock, volume: &'a str, paths: &'a [&'a str]) -> impl Iterator<Item = &'a v1::LockTarget> {
    let meets = move |target: &&v1::LockTarget| {
        let is_tree = target.scope() == v1::LockScope::Subtree;
        (volume.is_empty() || volume == lock.volume)
            && paths.iter().any(|path| is_within(&target.path, path) || (is_tree && is_within(path, &target.path)))
    };
    lock.targets.iter().filter_map(|held| held.target.as_ref()).filter(meets)
}

fn is_within(path: &str, tree: &str) -> bool {
    tree.is_empty() || path.strip_prefix(tree).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}
