//! A minimal Redis client for commands whose arguments and replies contain no whitespace.

use anyhow::{bail, ensure};
use serde_json::Value;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::call::{Reply, TIMEOUT};
use crate::cluster::Node;
use crate::history::Answer;
use crate::users;

pub(super) async fn send(node: &Node, command: &str) -> Reply {
    let answer = match connect(node).await {
        Ok(mut stream) => exchange(&mut stream, command)
            .await
            .unwrap_or_else(|error| Answer::Unknown(error.to_string())),
        Err(error) => Answer::Refused(error.to_string()),
    };
    Reply {
        node: node.id.name(),
        status: None,
        answer,
    }
}

async fn connect(node: &Node) -> anyhow::Result<BufReader<TcpStream>> {
    let mut stream =
        BufReader::new(timeout(TIMEOUT, TcpStream::connect(node.redis.address)).await??);
    let answer = exchange(&mut stream, &format!("AUTH {}", users::token(users::ADMIN))).await?;
    ensure!(matches!(answer, Answer::Ok(_)), "AUTH: {answer:?}");
    Ok(stream)
}

async fn exchange(
    stream: &mut BufReader<TcpStream>,
    command: &str,
) -> anyhow::Result<Answer<Value>> {
    let words = Vec::from_iter(
        command
            .split(' ')
            .map(|word| format!("${}\r\n{word}\r\n", word.len())),
    );
    stream
        .write_all(format!("*{}\r\n{}", words.len(), words.concat()).as_bytes())
        .await?;
    let first = line(stream).await?;
    Ok(match first.split_at_checked(1) {
        // A node closes the connection when the outcome is unknown.
        Some(("-", error)) => Answer::Refused(error.into()),
        Some(("+" | ":", text)) => Answer::Ok(text.into()),
        Some(("$", "-1")) => Answer::Ok(Value::Null),
        Some(("$", _)) => Answer::Ok(line(stream).await?.into()),
        _ => bail!("unexpected reply {first:?}"),
    })
}

async fn line(stream: &mut BufReader<TcpStream>) -> anyhow::Result<String> {
    let mut line = String::new();
    timeout(TIMEOUT, stream.read_line(&mut line)).await??;
    ensure!(line.ends_with('\n'), "the connection was closed");
    Ok(line.trim_end().to_owned())
}
