use std::sync::LazyLock;

use prost::Message;
use prost_reflect::{DescriptorPool, DynamicMessage};
use serde_json::Value;

use crate::failure::Failure;

/// The descriptors of the API, the storage format and google.rpc, as buf built them.
static POOL: LazyLock<DescriptorPool> = LazyLock::new(|| {
    DescriptorPool::decode(&include_bytes!("gen/descriptors.binpb")[..]).expect("buf writes valid descriptors")
});

/// Converts a message to protobuf's canonical JSON. `name` is its full name in the protos.
pub fn message(name: &str, message: &impl Message) -> Result<Value, Failure> {
    let descriptor = POOL.get_message_by_name(name).ok_or_else(|| Failure::other(format!("no message {name}")))?;
    let dynamic = DynamicMessage::decode(descriptor, &message.encode_to_vec()[..]).map_err(Failure::other)?;
    serde_json::to_value(&dynamic).map_err(Failure::other)
}

/// Converts several messages. `name` is relative to safefile.v1.
pub fn messages<M: Message>(name: &str, all: &[M]) -> Result<Value, Failure> {
    all.iter().map(|it| message(&format!("safefile.v1.{name}"), it)).collect()
}

/// Converts a message that may be missing.
pub fn optional(name: &str, it: Option<&impl Message>) -> Result<Value, Failure> {
    it.map_or(Ok(Value::Null), |it| message(&format!("safefile.v1.{name}"), it))
}

pub fn result(it: &safefile::v1::MutationResult) -> Result<Value, Failure> {
    message("safefile.v1.MutationResult", it)
}

/// Reads a message from protobuf's canonical JSON. `name` is relative to safefile.v1.
pub fn parsed<M: Message + Default>(name: &str, json: Value) -> Result<M, Failure> {
    let name = format!("safefile.v1.{name}");
    let descriptor = POOL.get_message_by_name(&name).ok_or_else(|| Failure::other(format!("no message {name}")))?;
    DynamicMessage::deserialize(descriptor, json).map_err(Failure::other)?.transcode_to().map_err(Failure::other)
}
