//! One root of a text as plain text, JSON or XML. An update does not say of what kind its roots are, so the caller does.

use yrs::types::ToJson as _;
use yrs::types::text::YChange;
use yrs::{
    Any, Doc, GetString as _, Out, ReadTxn, Text as _, Transact as _, Xml as _, XmlFragment,
    XmlOut, XmlTextRef,
};

use atoll_api::http::RootKind;

use super::document;
use super::repair::Roots;
use crate::DataError;

/// A root that was never written is empty, as in Yjs.
pub(super) fn root(update: &[u8], kind: RootKind, name: &str) -> Result<String, DataError> {
    let roots = match kind {
        RootKind::Array | RootKind::Xml => Roots::Lists,
        RootKind::Text | RootKind::Map => Roots::Other,
    };
    document::with_room_for(update, roots, None, |doc: &Doc| match kind {
        RootKind::Text => doc.get_or_insert_text(name).get_string(&doc.transact()),
        RootKind::Map => json(&doc.get_or_insert_map(name).to_json(&doc.transact())),
        RootKind::Array => json(&doc.get_or_insert_array(name).to_json(&doc.transact())),
        RootKind::Xml => {
            let (fragment, mut xml) = (doc.get_or_insert_xml_fragment(name), String::new());
            write_children(&mut xml, &doc.transact(), &fragment);
            xml
        }
    })
}

/// With members in order, so that equal texts give equal bytes.
fn json(value: &Any) -> String {
    let mut value = serde_json::to_value(value).unwrap_or_default();
    value.sort_all_objects();
    value.to_string()
}

/// As Yjs writes XML, but what people typed stays text.
fn write_children(xml: &mut String, txn: &impl ReadTxn, parent: &impl XmlFragment) {
    // The iterator returns `None` for a child that is not XML, and then continues.
    let mut children = parent.children(txn);
    for child in (0..parent.len(txn)).filter_map(|_| children.next()) {
        match child {
            XmlOut::Fragment(fragment) => write_children(xml, txn, &fragment),
            XmlOut::Text(text) => write_text(xml, txn, &text),
            XmlOut::Element(element) => {
                open(
                    xml,
                    element.tag(),
                    element
                        .attributes(txn)
                        .map(|(name, value)| (name, value.to_json(txn))),
                );
                write_children(xml, txn, &element);
                close(xml, element.tag());
            }
        }
    }
}

/// Each format is an element.
fn write_text(xml: &mut String, txn: &impl ReadTxn, text: &XmlTextRef) {
    for run in text.diff(txn, YChange::identity) {
        let mut formats = Vec::from_iter(run.attributes.iter().flat_map(|formats| formats.iter()));
        formats.sort_by_key(|(name, _)| *name);
        for (name, value) in &formats {
            let members = if let Any::Map(members) = value {
                Some(members.iter())
            } else {
                None
            };
            open(
                xml,
                name,
                members
                    .into_iter()
                    .flatten()
                    .map(|(name, value)| (&**name, value.clone())),
            );
        }
        if let Out::Any(value) = &run.insert {
            write_value(xml, value);
        }
        formats.iter().rev().for_each(|(name, _)| close(xml, name));
    }
}

fn open<'a>(xml: &mut String, name: &str, attributes: impl Iterator<Item = (&'a str, Any)>) {
    xml.push('<');
    write_name(xml, name);
    let mut attributes = Vec::from_iter(attributes);
    attributes.sort_by_key(|(name, _)| *name);
    for (name, value) in attributes {
        xml.push(' ');
        write_name(xml, name);
        xml.push_str("=\"");
        write_value(xml, &value);
        xml.push('"');
    }
    xml.push('>');
}

fn close(xml: &mut String, name: &str) {
    xml.push_str("</");
    write_name(xml, name);
    xml.push('>');
}

fn write_name(xml: &mut String, name: &str) {
    if !name.starts_with(|first: char| first.is_alphabetic() || first == '_') {
        xml.push('_');
    }
    xml.extend(name.chars().map(|c| {
        if c.is_alphanumeric() || "-.:".contains(c) {
            c
        } else {
            '_'
        }
    }));
}

fn write_value(xml: &mut String, value: &Any) {
    let text = if let Any::String(text) = value {
        text.to_string()
    } else {
        json(value)
    };
    for character in text.chars() {
        match character {
            '&' => xml.push_str("&amp;"),
            '<' => xml.push_str("&lt;"),
            '>' => xml.push_str("&gt;"),
            '"' => xml.push_str("&quot;"),
            other => xml.push(other),
        }
    }
}
