//! Schemas that schemars derives from the Rust types.
//!
//! Generated clients depend on the form of the released document, so the output of schemars is reduced to that form:
//! optional fields are not nullable, numbers have no format, and there are no defaults or validation keywords.
//! Only structs and unit enums are supported. Field order matters, because generators use it for positional arguments.

use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, SchemaGenerator};
use serde_json::{Map, Value, json};

use super::reference;
use super::schema::{any, by_name, list, time};
use crate::manifest::Moment;
use crate::{access, http};

/// The types that have a named schema. All other types that they contain are inlined.
const NAMED: &[fn(&mut SchemaGenerator) -> String] = &[
    register::<access::AccessChange>,
    register::<access::AccessState>,
    register::<access::IssuerDefinition>,
    register::<access::StoredIssuers>,
    register::<access::StoredIssuer>,
    register::<access::ExplainRequest>,
    register::<access::JwtExplanation>,
    register::<access::SsoIssuers>,
    register::<access::SsoRequest>,
    register::<access::SsoAttempt>,
    register::<access::SsoCallback>,
    register::<access::Me>,
    register::<access::NewPassword>,
    register::<access::NewToken>,
    register::<access::Permission>,
    register::<access::SignIn>,
    register::<http::BackupRequest>,
    register::<http::ClockStatus>,
    register::<http::ComparedStatus>,
    register::<http::Comparison>,
    register::<http::ComparisonRequest>,
    register::<http::ConflictRate>,
    register::<http::ConflictVersion>,
    register::<http::Connectivity>,
    register::<http::Convergence>,
    register::<http::DeletedKeys>,
    register::<http::Difference>,
    register::<http::DifferenceList>,
    register::<http::DiskStatus>,
    register::<http::DrainProgress>,
    register::<http::DrainWait>,
    register::<http::Explained>,
    register::<http::Finding>,
    register::<http::Health>,
    register::<http::JoinProgress>,
    register::<http::KeyRef>,
    register::<http::LevelStatus>,
    register::<http::LogStatus>,
    register::<http::MemberList>,
    register::<http::MemberStatus>,
    register::<http::NodeAddress>,
    register::<http::NodeList>,
    register::<http::NodeStatus>,
    register::<http::NodesChanging>,
    register::<http::PeerStatus>,
    register::<http::PendingPod>,
    register::<http::ReadAnswer>,
    register::<http::ReadItem>,
    register::<http::ReadRequest>,
    register::<http::Readiness>,
    register::<http::Recent>,
    register::<http::RecoveryStatus>,
    register::<http::RetentionStatus>,
    register::<http::Sibling>,
    register::<http::Siblings>,
    register::<http::TlsStatus>,
    register::<http::TopologyPlan>,
    register::<http::WritesStopped>,
];

/// The derived schemas by name.
pub(super) fn all() -> Map<String, Value> {
    // Under the serialization contract, a field is required unless it has `skip_serializing_if`.
    let mut generator = SchemaSettings::draft2020_12()
        .for_serialize()
        .into_generator();
    let reducer = Reducer {
        names: NAMED.iter().map(|add| add(&mut generator)).collect(),
        moment: Moment::json_schema(&mut generator).to_value(),
        definitions: Value::Object(generator.take_definitions(false)),
    };
    let entry = |name: &String| (name.clone(), reducer.reduce(&reducer.definitions[name]));
    reducer.names.iter().map(entry).collect()
}

fn register<T: JsonSchema>(generator: &mut SchemaGenerator) -> String {
    let _ = generator.subschema_for::<T>();
    T::schema_name().into_owned()
}

/// Each documented variant has a schema of its own under `oneOf`. Undocumented variants share an `enum`.
fn enum_values(schema: &Value) -> Vec<&Value> {
    let items = |keyword: &str| schema[keyword].as_array().into_iter().flatten();
    items("enum")
        .chain(schema.get("const"))
        .chain(items("oneOf").flat_map(enum_values))
        .collect()
}

struct Reducer {
    names: Vec<String>,
    /// The CRD schema of a timestamp, which has a pattern instead of a format.
    moment: Value,
    definitions: Value,
}

impl Reducer {
    fn reduce(&self, schema: &Value) -> Value {
        if let Some(target) = schema["$ref"].as_str() {
            return match target.strip_prefix("#/$defs/") {
                Some(name) if self.names.iter().any(|named| named == name) => reference(name),
                Some(name) => self.reduce(&self.definitions[name]),
                None => json!({ "$ref": target }),
            };
        }
        // An `Option` is `anyOf: [T, null]` or `type: [T, "null"]`.
        if let Some(inner) = schema["anyOf"].get(0) {
            return self.reduce(inner);
        }
        let values = enum_values(schema);
        if !values.is_empty() {
            return json!({ "type": "string", "enum": values });
        }
        if let Some(properties) = schema["properties"].as_object() {
            return self.reduce_struct(properties, schema.get("required"));
        }
        match schema["type"].get(0).unwrap_or(&schema["type"]).as_str() {
            Some("object") => by_name(&self.reduce(&schema["additionalProperties"])),
            Some("array") => list(&self.reduce(&schema["items"])),
            Some("string") if schema["pattern"] == self.moment["pattern"] => time(),
            Some(scalar) => json!({ "type": scalar }),
            None => any(),
        }
    }

    /// Lists the required properties first.
    fn reduce_struct(&self, properties: &Map<String, Value>, required: Option<&Value>) -> Value {
        let names = required.and_then(Value::as_array);
        let mut fields: Vec<(String, Value)> = properties
            .iter()
            .map(|(name, schema)| (name.clone(), self.reduce(schema)))
            .collect();
        fields.sort_by_key(|(name, _)| names.is_none_or(|names| !names.contains(&json!(name))));
        let properties: Map<String, Value> = fields.into_iter().collect();
        let mut object = json!({ "type": "object", "properties": properties });
        if let Some(required) = required {
            object["required"] = required.clone();
        }
        object
    }
}

#[cfg(test)]
mod tests {
    use super::super::schema::{choice, integer, object, text};
    use super::*;

    #[test]
    fn enums_keep_undocumented_variants() {
        let reducer = Reducer {
            names: Vec::new(),
            moment: Value::Null,
            definitions: Value::Null,
        };
        for schema in [
            json!({ "type": "string", "enum": ["A", "B"] }),
            json!({ "oneOf": [{ "enum": ["A"] }, { "const": "B" }] }),
        ] {
            assert_eq!(reducer.reduce(&schema), choice(&["A", "B"]), "{schema}");
        }
    }

    #[test]
    fn derived_schemas_keep_their_field_order() {
        let line = |(name, schema): (String, Value)| {
            let fields = schema["properties"].as_object().into_iter().flatten();
            let fields: Vec<&str> = fields.map(|(field, _)| field.as_str()).collect();
            format!("{name}({})", fields.join(", "))
        };
        let lines: Vec<String> = all().into_iter().map(line).collect();
        insta::assert_snapshot!(lines.join("\n"));
    }

    #[test]
    fn derived_schemas_have_the_released_form() {
        let schemas = Value::Object(all());
        let roles = choice(&["Leader", "Follower", "Learner"]);
        for (name, field, expected) in [
            ("NodeStatus", "role", roles),
            ("NodeStatus", "commandsBehind", integer()),
            ("NodeList", "changing", reference("NodesChanging")),
            ("PeerStatus", "vector", reference("Vector")),
            ("Recent", "conflicts", by_name(&reference("ConflictRate"))),
            ("ReadItem", "siblings", list(&reference("Sibling"))),
            ("Sibling", "time", time()),
            ("Sibling", "value", any()),
        ] {
            assert_eq!(
                schemas[name]["properties"][field], expected,
                "{name}.{field}"
            );
        }
        let optional = vec![("archive", text()), ("since", time())];
        assert_eq!(
            schemas["BackupRequest"],
            object(vec![("name", text())], optional)
        );
        let required = json!(["now", "waitingFor", "rollbackWindow"]);
        assert_eq!(schemas["LevelStatus"]["required"], required);
    }
}
