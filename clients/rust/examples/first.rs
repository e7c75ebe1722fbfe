//! Adds a line to hello.txt.
use safefile::{Client, UpdateOptions};

#[tokio::main]
async fn main() -> safefile::Result<()> {
    let client = Client::from_environment(None).await?;
    let or_create = UpdateOptions::default().initial("");
    // If somebody else changes the file in between, this reads it again and repeats the function.
    client.update_text("hello.txt", |text| Ok(text + "hello\n"), or_create).await?;
    Ok(())
}
