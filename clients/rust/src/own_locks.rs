//! The locks that a client holds, and which of them a change uses without being told.

use std::collections::HashMap;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;
use uuid::Uuid;

use crate::call::far;
use crate::lock_scope::{LockScope, ScopedLock};
use crate::{Error, v1};

const FENCED_BY_LEAD: &str = " That was the lock of a lead of this client. While a lead's work runs, it fences all \
    changes of the client that name no lock, because any task may be part of that work. Give unrelated work a client \
    of its own, not a clone.";

const FENCED_BY_BLOCK: &str = " That was the lock of a scope of this client. Until that scope ends, its lost lock \
    fences all changes of the client that name no lock, because any task may be part of it. Give unrelated work a \
    client of its own, not a clone.";

/// The service takes this many `releasable_lock_ids`.
const BLOCKS_MAX: usize = 64;

tokio::task_local! {
    /// The turn lock that `update` has given to the running write. The caller has not named it.
    pub(crate) static TURN_ID: String;
}

/// The locks that a client and its clones have acquired.
#[derive(Clone)]
pub(crate) struct OwnLocks {
    client_id: Uuid,
    by_id: Arc<Mutex<HashMap<String, OwnLock>>>,
    /// The locks of the leads whose work runs. Unlike in `by_id`, they stay when they expire.
    leads: Running,
    /// The locks whose scopes run, once for each such scope.
    blocks: Running,
}

type Running = Arc<Mutex<Vec<Arc<ScopedLock>>>>;

fn locked(running: &Running) -> MutexGuard<'_, Vec<Arc<ScopedLock>>> {
    running.lock().unwrap_or_else(PoisonError::into_inner)
}

struct OwnLock {
    lock: v1::Lock,
    ends_at: Instant,
    /// None for a lock without a `HeldLock`.
    scoped: Option<Arc<ScopedLock>>,
}

impl Default for OwnLocks {
    fn default() -> Self {
        OwnLocks { client_id: Uuid::new_v4(), by_id: Arc::default(), leads: Arc::default(), blocks: Arc::default() }
    }
}

impl OwnLocks {
    /// Notes a lock that was acquired or renewed.
    pub(crate) fn note(&self, lock: &v1::Lock) {
        let remaining = lock.remaining.and_then(|it| Duration::try_from(it).ok()).unwrap_or_default();
        let mut locks = self.lasting();
        let scoped = locks.remove(&lock.lock_id).and_then(|it| it.scoped);
        locks.insert(lock.lock_id.clone(), OwnLock { lock: lock.clone(), ends_at: far(remaining), scoped });
    }

    /// Returns the lock as its scope sees it, unless it has expired or was forgotten before.
    pub(crate) fn forget(&self, lock_id: &str) -> Option<Arc<ScopedLock>> {
        self.lasting().remove(lock_id)?.scoped
    }

    /// Prepares the scope of a lock that the running task has just acquired.
    pub(crate) fn scoped(&self, lock: v1::Lock, session: String) -> Arc<ScopedLock> {
        let outlived = self.enclosing(&lock.volume).into_iter().filter(|it| it.is_dropped.load(SeqCst));
        let superseded = outlived.map(|it| it.lock.lock_id.clone()).collect();
        let scoped =
            Arc::new(ScopedLock { client_id: self.client_id, lock, session, superseded, ..Default::default() });
        if let Some(own) = self.lasting().get_mut(&scoped.lock.lock_id) {
            own.scoped = Some(scoped.clone());
        }
        scoped
    }

    /// The locks of this client in scope, the innermost first. The volume "" is the replica's only one.
    pub(crate) fn enclosing(&self, volume: &str) -> Vec<Arc<ScopedLock>> {
        let mut locks = LockScope::current().of(self.client_id);
        locks.retain(|it| volume.is_empty() || volume == it.lock.volume);
        locks
    }

    /// Notes that the work of a lead runs, until the result is dropped.
    pub(crate) fn leading(&self, lock: Arc<ScopedLock>) -> Fencing {
        Fencing::new(&self.leads, lock)
    }

    /// Notes that a scope of the lock runs, until the result is dropped.
    pub(crate) fn in_block(&self, lock: Arc<ScopedLock>) -> Fencing {
        Fencing::new(&self.blocks, lock)
    }

    /// The ids of the locks whose loss fences a change although they are not in its scope. Any task may be part of a
    /// running scope, unless it names a lock or is in a scope itself. Locks that are known to be lost come first.
    fn fencing_blocks(&self, volume: &str, lock_id: &str) -> Vec<String> {
        let mut blocks = locked(&self.blocks).clone();
        if is_named(lock_id) || self.enclosing("").iter().any(|it| blocks.iter().any(|block| Arc::ptr_eq(it, block))) {
            return Vec::new();
        }
        // Each key is read once, since a lock may be lost during the sort.
        blocks.sort_by_cached_key(|it| !it.lost.get().is_some_and(|lost| lost.is_cancelled()));
        let mut ids = Vec::new();
        for block in blocks.iter().filter(|it| fences(it, volume)) {
            if ids.len() < BLOCKS_MAX && !ids.contains(&block.lock.lock_id) {
                ids.push(block.lock.lock_id.clone());
            }
        }
        ids
    }

    /// The ids of the leads that fence a change although they are not in its scope. A spawned task inherits no scope,
    /// so any task may be part of a leader's work, unless it names a lock or is in the scope of a lead.
    fn fencing_leads(&self, volume: &str, lock_id: &str) -> Vec<String> {
        let leads = locked(&self.leads).clone();
        if is_named(lock_id) || leads.iter().any(|lead| self.enclosing("").iter().any(|it| Arc::ptr_eq(it, lead))) {
            return Vec::new();
        }
        leads.iter().filter(|it| fences(it, volume)).map(|it| it.lock.lock_id.clone()).collect()
    }

    /// Whether a lock in scope covers the path, or lies below it.
    pub(crate) fn encloses(&self, volume: &str, path: &str) -> bool {
        self.enclosing(volume).iter().any(|it| meeting(&it.lock, volume, &[path]).next().is_some())
    }

    /// Gives a request the lock in scope that it passes, unless it names one or changes no path.
    pub(crate) fn fill(&self, lock_id: &mut String, volume: &str, paths: &[&str]) {
        if !lock_id.is_empty() || paths.is_empty() {
            return;
        }
        let enclosing = self.enclosing(volume);
        let locks = || enclosing.iter().map(|it| &it.lock);
        let is_exclusive = |target: &v1::LockTarget| target.mode() != v1::LockMode::Shared;
        let in_the_way = locks().find(|lock| meeting(lock, volume, paths).any(is_exclusive));
        // A change that passed a shared lock could alter what that lock keeps unchanged.
        if let Some(passed) = in_the_way.or_else(|| locks().find(|lock| targets(lock).all(is_exclusive))) {
            lock_id.clone_from(&passed.lock_id);
        }
    }

    /// Gives a request the lock that it passes, as [`fill`](Self::fill) does, and all that fence it. A job that is only
    /// started passes no lock by itself, so it has no `paths`.
    pub(crate) fn claim(&self, ids: LockIds<'_>, volume: &str, paths: &[&str]) {
        let LockIds { lock_id, fencing_lock_ids, releasable_lock_ids } = ids;
        let leads = self.fencing_leads(volume, lock_id);
        let blocks = self.fencing_blocks(volume, lock_id);
        self.fill(lock_id, volume, paths);
        for id in self.enclosing(volume).iter().map(|it| &it.lock.lock_id).chain(&leads) {
            if id != lock_id && !fencing_lock_ids.contains(id) {
                fencing_lock_ids.push(id.clone());
            }
        }
        for id in blocks {
            if !fencing_lock_ids.contains(&id) && !releasable_lock_ids.contains(&id) {
                releasable_lock_ids.push(id);
            }
        }
    }

    /// A lock of this client, other than `used`, that a call about `paths` may have to wait for.
    pub(crate) fn obstacle(&self, volume: &str, paths: &[&str], used: &str) -> Obstacle {
        let is_in_the_way = |lock: &&v1::Lock| lock.lock_id != used && meeting(lock, volume, paths).next().is_some();
        let lock_id = self.lasting().values().map(|it| &it.lock).find(is_in_the_way).map(|it| it.lock_id.clone());
        let (leads, blocks) = (self.fencing_leads(volume, ""), self.fencing_blocks(volume, ""));
        Obstacle { locks: self.clone(), lock_id, leads, blocks }
    }

    /// Returns the error of a call. If that shows the loss of a lead, the work is told first: it may ignore the error.
    pub(crate) fn noticed(&self, failure: Error) -> Error {
        if failure.is_reason("LOCK_LOST")
            && let Some(lock_id) = failure.service().and_then(|it| it.metadata.get("lock_id"))
        {
            let scoped = self.lasting().get(lock_id).and_then(|it| it.scoped.clone());
            if let Some(lost) = scoped.as_ref().and_then(|it| it.lead_lost.get()) {
                lost.cancel();
            }
        }
        failure
    }

    fn lasting(&self) -> MutexGuard<'_, HashMap<String, OwnLock>> {
        let mut locks = self.by_id.lock().unwrap_or_else(PoisonError::into_inner);
        let now = Instant::now();
        locks.retain(|_, it| it.ends_at > now);
        locks
    }
}

/// The fields of a request that name locks.
pub(crate) struct LockIds<'a> {
    pub(crate) lock_id: &'a mut String,
    pub(crate) fencing_lock_ids: &'a mut Vec<String>,
    pub(crate) releasable_lock_ids: &'a mut Vec<String>,
}

/// Borrows those fields of a message, and leaves its others free.
macro_rules! lock_ids {
    ($message:ident) => {
        $crate::own_locks::LockIds {
            lock_id: &mut $message.lock_id,
            fencing_lock_ids: &mut $message.fencing_lock_ids,
            releasable_lock_ids: &mut $message.releasable_lock_ids,
        }
    };
}
pub(crate) use lock_ids;

/// Whether the caller has named this lock.
fn is_named(lock_id: &str) -> bool {
    !lock_id.is_empty() && TURN_ID.try_with(|it| it != lock_id).unwrap_or(true)
}

fn fences(scoped: &ScopedLock, volume: &str) -> bool {
    !scoped.is_released.load(SeqCst) && (volume.is_empty() || volume == scoped.lock.volume)
}

/// The time in which the work of a lead or a scope runs.
pub(crate) struct Fencing {
    running: Running,
    lock: Arc<ScopedLock>,
}

impl Fencing {
    fn new(running: &Running, lock: Arc<ScopedLock>) -> Self {
        locked(running).push(lock.clone());
        Fencing { running: running.clone(), lock }
    }
}

impl Drop for Fencing {
    fn drop(&mut self) {
        let mut running = locked(&self.running);
        if let Some(at) = running.iter().rposition(|it| Arc::ptr_eq(it, &self.lock)) {
            running.remove(at);
        }
    }
}

/// The client's own locks that may fail a call: one in its way, and the leads and blocks outside its scope.
pub(crate) struct Obstacle {
    locks: OwnLocks,
    lock_id: Option<String>,
    leads: Vec<String>,
    blocks: Vec<String>,
}

impl Obstacle {
    /// Names the lock in the error of a call that has waited in vain, or that a lead or a block has fenced.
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
        if failure.is_reason("LOCK_LOST")
            && let Error::Service(error) = &mut failure
            && let Some(id) = error.metadata.get("lock_id")
        {
            if self.leads.contains(id) {
                error.message += FENCED_BY_LEAD;
            } else if self.blocks.contains(id) {
                error.message += FENCED_BY_BLOCK;
            }
        }
        self.locks.noticed(failure)
    }
}

/// The targets of a lock that cover one of `paths`, or lie below one. The volume "" is the replica's only one.
fn meeting<'a>(lock: &'a v1::Lock, volume: &'a str, paths: &'a [&'a str]) -> impl Iterator<Item = &'a v1::LockTarget> {
    let meets = move |target: &&v1::LockTarget| {
        let is_tree = target.scope() == v1::LockScope::Subtree;
        (volume.is_empty() || volume == lock.volume)
            && paths.iter().any(|path| is_within(&target.path, path) || (is_tree && is_within(path, &target.path)))
    };
    targets(lock).filter(meets)
}

fn targets(lock: &v1::Lock) -> impl Iterator<Item = &v1::LockTarget> {
    lock.targets.iter().filter_map(|held| held.target.as_ref())
}

pub(crate) fn is_within(path: &str, tree: &str) -> bool {
    tree.is_empty() || path.strip_prefix(tree).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}
