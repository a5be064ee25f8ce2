//! Servers that throttle, lock objects, or pass over a condition.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::Read as _;
use std::net::TcpStream;

use super::*;

/// A request, with its head in lower case.
struct Asked {
    number: usize,
    head: String,
}

/// The status that a server answers with in place of the right one; 0 has it pass over `If-None-Match`.
type Quirk = fn(&Asked) -> Option<u16>;

/// A shop whose archive is on as much of S3 as an archive uses.
fn shop_on(quirk: Quirk) -> Shop {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        let mut objects = BTreeMap::new();
        for (number, stream) in listener.incoming().take(2000).enumerate() {
            let _ = answer(&stream.unwrap(), number, quirk, &mut objects);
        }
    });
    let given = [
        ("AWS_ENDPOINT", endpoint.as_str()),
        ("AWS_ACCESS_KEY_ID", "id"),
        ("AWS_SECRET_ACCESS_KEY", "x"),
    ];
    Shop {
        url: "s3://b/s".parse().unwrap(),
        variables: variables(&given),
        ..Shop::new(None)
    }
}

fn answer(
    mut stream: &TcpStream,
    number: usize,
    quirk: Quirk,
    objects: &mut BTreeMap<String, Vec<u8>>,
) -> Option<()> {
    let (mut reader, mut head) = (BufReader::new(stream), String::new());
    while reader.read_line(&mut head).ok()? > 2 {}
    let path = head.split(' ').nth(1)?.replace("%2F", "/");
    let asked = Asked {
        number,
        head: head.to_ascii_lowercase(),
    };
    let length = asked
        .head
        .lines()
        .find_map(|line| line.strip_prefix("content-length: "));
    let mut body = vec![0; length.unwrap_or("0").parse().ok()?];
    reader.read_exact(&mut body).ok()?;
    let (name, quirk) = (path.trim_start_matches("/b/").to_owned(), quirk(&asked));
    let is_taken = asked.head.contains("if-none-match") && objects.contains_key(&name);
    let (status, body) = match (&asked.head[..3], path.split_once("prefix=")) {
        _ if quirk.is_some_and(|status| status > 0) => (quirk?, b"as the server says".to_vec()),
        ("get", Some((_, prefix))) => (200, listing(objects, prefix.split('&').next()?)),
        ("get", None) => (objects.get(&name)).map_or((404, Vec::new()), |body| (200, body.clone())),
        ("put", _) if is_taken && quirk.is_none() => (412, Vec::new()),
        ("put", _) => (
            200,
            objects
                .insert(name, body)
                .map(|_| Vec::new())
                .unwrap_or_default(),
        ),
        _ => {
            let names = String::from_utf8_lossy(&body);
            objects.retain(|name, _| !names.contains(&format!("<Key>{name}</Key>")));
            (200, b"<DeleteResult></DeleteResult>".to_vec())
        }
    };
    let head = format!(
        "HTTP/1.1 {status} X\r\nconnection: close\r\netag: \"1\"\r\nlast-modified: Thu, 01 Jan 2026 00:00:00 GMT\r\ncontent-length: {}\r\n\r\n",
        body.len()
    );
    stream.write_all(&[head.as_bytes(), &body].concat()).ok()
}

fn listing(objects: &BTreeMap<String, Vec<u8>>, prefix: &str) -> Vec<u8> {
    let mut text = "<ListBucketResult>".to_owned();
    for name in objects.keys().filter(|name| name.starts_with(prefix)) {
        let rest = "<Size>1</Size><LastModified>2026-01-01T00:00:00Z</LastModified>";
        let _ = write!(text, "<Contents><Key>{name}</Key>{rest}</Contents>");
    }
    (text + "</ListBucketResult>").into()
}

#[tokio::test]
async fn bursts_of_refusals_and_a_demand_for_checksums_end_no_backup_and_no_restore() {
    let mut shop = shop_on(|Asked { number, head }| match number % 16 {
        0 | 1 => Some(503),
        2 => Some(429),
        _ => (head.starts_with("put") && !head.contains("x-amz-checksum-sha256")).then_some(400),
    });
    let (mut writer, (_, digest)) = (shop.writer().await, shop.put("a"));
    shop.back_up(&mut writer, "first").await;
    assert_eq!(writer.warning(shop.now()), None);
    assert_eq!(shop.restored(&Wanted::All).await, Ok(digest));
}

#[tokio::test]
async fn what_a_server_does_not_do_is_found_before_anything_is_archived() {
    let claimed = async |quirk: Quirk| {
        let shop = shop_on(quirk);
        let claimed = Archive::claim(&shop.url, &shop.variables, &owner(1, 1)).await;
        claimed
            .map(|archive| archive.warning)
            .map_err(|error| error.to_string())
    };
    assert!(
        claimed(|_| Some(0))
            .await
            .unwrap_err()
            .contains("If-None-Match")
    );
    let keeps = claimed(|asked| asked.head.contains("?delete").then_some(403)).await;
    assert!(keeps.unwrap().unwrap().contains("cannot be removed"));
    let locks = claimed(|asked| asked.head.starts_with("put").then_some(409)).await;
    assert!(locks.unwrap_err().contains("as the server says"));
}
