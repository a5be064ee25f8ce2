//! Reads whole files as `atoll import` does with the given options, without a store.
#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

use atoll_api::manifest::DataType;
use clap::Parser as _;
use serde_json::{Value, json};

use super::checkpoint::Reached;
use super::reading::Reading;
use crate::arguments::{Arguments, Command, StoreCommand};
use crate::failure::Failure;

/// The values by key, and the warnings.
fn read(text: &str, options: &str) -> Result<(Value, String), Failure> {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), text).unwrap();
    let mut words = vec!["atoll", "import", "things", file.path().to_str().unwrap()];
    words.extend(options.split_whitespace());
    let Command::OfStore(StoreCommand::Import(command)) =
        Arguments::try_parse_from(words).unwrap().command
    else {
        panic!("not an import");
    };
    let start = Reached::nothing("store", "things");
    let mut reading = Reading::open(&command.origin()?, DataType::Register, &start, None, None)?;
    let mut values = json!({});
    while let Some(batch) = reading.batch(100)? {
        for write in batch.operations {
            values[write.key.as_str()] = write.put.unwrap().value().unwrap();
        }
    }
    Ok((values, reading.warnings().join("\n")))
}

#[test]
fn every_dialect_of_a_table_gives_the_same_values() {
    let expected = json!({"a": {"id": "a", "kg": 1234.5, "ok": true}, "b": {"id": "b", "kg": -2, "ok": false}});
    for (text, options) in [
        ("id,kg,ok\na,1234.5,true\nb,-2,false", "--key ID"),
        ("id, kg, ok\na, \"1234.5\", TRUE\nb, −2, False\n", ""),
        ("id;kg;ok\na;1.234,5;t\nb;-2;f\n", ""),
        ("id|kg|ok\na|1.2345E+03|Yes\nb|-2|0\n", "--type OK=boolean"),
        (
            "id\tkg\tok\na\t1,234.5\tt\nb\t-2\tf\n",
            "--format CSV --decimal point",
        ),
        ("a:1234.5:t\nb:-2:f\n", "--delimiter : --columns id,kg,ok"),
        (
            "Stock\n\nA;B;C\na;1234,5;t\nb;-2;f\n",
            "--header-line 3 --columns id,kg,ok",
        ),
    ] {
        for ending in ["\n", "\r\n", "\r"] {
            let text = text.replace('\n', ending);
            let (values, _) = read(&text, &format!("--numbers {options}")).unwrap();
            assert_eq!(values, expected, "{text:?}");
        }
    }
}

#[test]
fn a_detected_convention_is_applied_and_reported() {
    for (text, expected, warning) in [
        (
            "ID\tvalue\na\t\"x\nb\t7\" y\n",
            json!({"a": "\"x", "b": "7\" y"}),
            "ordinary text",
        ),
        (
            "id\tvalue\na\t\"x\n\"\"y\"\n",
            json!({"a": "x\n\"y"}),
            "--quoting none",
        ),
        (
            "id\tvalue\na\t\\N\nb\t\\\\N\nc\tx\\ty\n\\.\n",
            json!({"a": null, "b": "\\N", "c": "x\ty"}),
            "PostgreSQL",
        ),
        (
            "id,value\na,\\N\nb,\"\\N\"\n",
            json!({"a": null, "b": "\\N"}),
            "--null",
        ),
        (
            "id\tvalue\na\tC:\\new\n",
            json!({"a": "C:\\new"}),
            "--quoting backslash",
        ),
        (
            "id,value\na,\"1,2\"\n",
            json!({"a": "1,2"}),
            "--decimal comma",
        ),
        (
            "Land,50\nfj,7\n",
            json!({"fj": {"Land": "fj", "50": 7}}),
            "not imported: Land, 50",
        ),
        (
            "ann,30\nbob,25\n",
            json!({"bob": {"ann": "bob", "30": 25}}),
            "A record may be missing: line 1 looks like data",
        ),
        (
            "id\tvalue\na\tx\\ty\n\\.\n",
            json!({"a": "x\ty"}),
            "PostgreSQL",
        ),
        (
            "id,value\na,x\n(1 row)\n",
            json!({"a": "x", "(1 row)": ""}),
            "footer",
        ),
        ("id;value\na;1.250\n", json!({"a": 1.25}), "ambiguous"),
        (
            "id,value\na,1\nb,n/a\n",
            json!({"a": 1, "b": "n/a"}),
            "`n/a` in line 3",
        ),
        (
            "country,2024\nfj,7\n",
            json!({"fj": {"country": "fj", "2024": 7}}),
            "--columns",
        ),
    ] {
        let (values, warnings) = read(text, "--numbers").unwrap();
        assert_eq!(values, expected, "{text:?}");
        assert!(warnings.contains(warning), "{text:?}: {warnings}");
    }
}

#[test]
fn ambiguous_input_is_rejected_with_its_cause() {
    let item = "{\"Item\":{\"p\":{\"S\":\"a/b\"},\"s\":{\"N\":\"1\"}}}\n";
    let twice = item.repeat(2);
    let padding = format!("a\t{}\n", "x".repeat(999)).repeat(70);
    let late_quote = format!("id\tn\n{padding}b\t\"x\nc\t7\" y\n");
    for (text, options, cause) in [
        (
            "id\tn\na\t\"x\nb\t7\"\n",
            "",
            "line 2: the quoting is ambiguous",
        ),
        (
            late_quote.as_str(),
            "",
            "line 72 has text after a closing quote",
        ),
        ("id,n\na,\"1,250\"\nb,7\n", "--numbers", "--decimal comma"),
        (
            "id;n\na;1,5\nb;2.5\n",
            "--type n=number",
            "line 2: column `n`",
        ),
        ("1,Ann\n2,Bob\n", "", "line 1 looks like data"),
        ("u9,Ann\nu10,Bob\n", "", "line 1 looks like data"),
        ("1,2,3\n4,5,6\n", "", "line 1 looks like data"),
        ("ann,a@b.ch\nbob,b@b.ch\n", "", "line 1 looks like data"),
        ("1,Boise,ID\n2,Reno,NV\n", "", "line 1 looks like data"),
        ("Stock,,\nid,n,m\na,1,2\n", "", "line 2 like the header"),
        ("ID,Id\n1,2\n", "--key id", "available fields: ID, Id"),
        (item, "", "does not name its key"),
        (item, "--key p,s", "--key-separator"),
        (twice.as_str(), "--key p", "line 2: duplicate key"),
        (r#"{"Item":{"p":{"N":"x"}}}"#, "--key p", "attribute `p`"),
        (r#"{"users":{"a":{"n":1}}}"#, "", "--path \"users\""),
        (r#"{"users":{}}"#, "--path posts", "no member `posts`"),
        (r#"{"users":{"a":1}"#, "--path users", "truncated"),
    ] {
        let error = read(text, options).unwrap_err().to_string();
        assert!(error.contains(cause), "{cause}: {error}");
    }
}

#[test]
fn dynamodb_items_become_plain_json_with_composite_keys() {
    let long = "1".repeat(38);
    let item = json!({
        "PK": {"S": "USER#1"},
        "SK": {"N": "7"},
        "all": {"L": [{"NULL": true}, {"M": {"S": {"BOOL": false}}}, {"NS": ["1.5", long]}, {"B": "AA=="}]},
    });
    let expected = json!({"USER#1/7": {"PK": "USER#1", "SK": 7, "all": [null, {"S": false}, [1.5, long], "AA=="]}});
    let page = json!({"Items": [item], "Count": 1, "NextToken": "x"});
    for file in [&json!({"Item": item}), &json!([item]), &page] {
        for text in [file.to_string(), format!("{file:#}")] {
            let (values, warnings) = read(&text, "--key pk,sk").unwrap();
            assert_eq!(values, expected, "{text}");
            assert_eq!(warnings.contains("only one page"), *file == page);
        }
    }
}

#[test]
fn firebase_ids_become_keys() {
    let users = json!({"-Na": {"name": "Zoë", "tags": {"x": true}}, "-Nb": {"name": "}"}});
    let database = json!({"before": [null, "one"], "shop": {"users": users, "n": 1}, "after": {}});
    for (file, options, expected) in [
        (&users, "", &users),
        (&database, "--path /shop/users", &users),
        (&database, "--path before", &json!({"1": "one"})),
        (&database, "--path /", &database),
    ] {
        for text in [file.to_string(), format!("{file:#}")] {
            assert_eq!(read(&text, options).unwrap().0, *expected, "{options}");
        }
    }
}

#[test]
fn a_first_row_that_could_be_a_record_is_the_header_and_is_reported() {
    for (text, options, is_reported) in [
        ("Land;Ort\nfj;Suva\n", "", true),
        ("Von,Nach\nfj,Nach\n", "", true),
        ("id,Indonesia\nfj,Fiji\n", "", true),
        ("key,phone\nwallet,bag\n", "", true),
        ("Land,2024-01,2024-02\nfj,1,2\n", "", true),
        ("Modell,36,38\nhut,4,0\n", "", true),
        ("Land,50,Fläche\nfj,7,18274\n", "", true),
        ("0,1,2\n7,8,9\n", "", true),
        ("Code,Value\nfj,Suva\n", "", true),
        ("country,2023,2024\nfj,7,8\n", "", true),
        ("Land,50\nfj,7\n", "--key Land", true),
        ("Land,50\nfj,7\n", "--type 50=integer", true),
        ("1,Boise,ID\n2,Reno,NV\n", "--key id", true),
        ("name,ID\nAnn,7\n", "", false),
        ("Land;Ort\nfj;Suva\n", "--key land", false),
        ("1;2\n3;4\n", "--header-line 1", false),
    ] {
        let (values, warnings) = read(text, options).unwrap();
        let rows = Vec::from_iter(values.as_object().unwrap().values());
        assert!(rows.len() == 1 && rows[0].is_object(), "{text}");
        assert_eq!(warnings.contains("header row"), is_reported, "{text}");
    }
}
