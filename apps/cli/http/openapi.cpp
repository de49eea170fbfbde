#include "hanse/cli/http/openapi.hpp"

#include "hanse/cli/http/body_to_json.hpp"
#include "hanse/control/tasks/tasks.hpp"

#include <algorithm>
#include <cmath>
#include <format>
#include <map>
#include <set>

namespace hanse::app::ingress {
namespace {

using nlohmann::json;

constexpr const char* document_frame = R"({
  "openapi": "3.1.0",
  "info": {"title": "Hanse", "version": "1"},
  "security": [{"token": []}],
  "paths": {"/healthz": {"get": {"operationId": "healthz", "security": [], "responses": {
    "200": {"description": "The node answers."}, "default": {"$ref": "#/components/responses/Error"}}}}},
  "components": {
    "securitySchemes": {"token": {"type": "http", "scheme": "bearer"}},
    "parameters": {
      "key": {"name": "key", "in": "path", "required": true, "schema": {"type": "string"},
              "description": "The key of an object, which is the handler's first parameter."},
      "Idempotency-Key": {"name": "Idempotency-Key", "in": "header", "schema": {"type": "string"},
                          "description": "A repetition with the same key gets the first answer, and runs no handler."},
      "traceparent": {"name": "traceparent", "in": "header", "schema": {"type": "string"}}
    },
    "responses": {
      "Error": {"description": "Repeat a call without an Idempotency-Key only if its outcome is `unhandled`.",
                "content": {"application/json": {"schema": {"$ref": "#/components/schemas/Error"}}}}
    },
    "schemas": {
      "Error": {"type": "object", "required": ["error"], "properties": {"error": {
        "type": "object", "required": ["code", "detail", "outcome"],
        "properties": {"code": {"type": "string"}, "detail": {"type": "string"},
                       "outcome": {"type": "string", "enum": ["unhandled", "failed", "in_doubt"]}}}}},
      "Float": {"anyOf": [{"type": "number", "format": "double"}, {
        "type": "object", "required": ["$float"], "additionalProperties": false,
        "properties": {"$float": {"type": "string", "enum": ["inf", "-inf", "nan"]}}}]},
      "LargeInteger": {"type": "object", "required": ["$integer"], "additionalProperties": false,
                       "properties": {"$integer": {"type": "string", "pattern": "^-?[0-9]+$"}}},
      "Event": {"type": "object", "required": ["publisher", "seq", "published_ms", "values"], "properties": {
        "publisher": {"type": "string"}, "seq": {"type": "integer", "format": "int64"},
        "published_ms": {"type": "integer", "format": "int64"},
        "values": {"anyOf": [{"type": "array", "items": {}}, {
          "type": "object", "required": ["$bytes"], "properties": {"$bytes": {"type": "string"}}}]}}},
      "Gap": {"type": "object", "required": ["publisher", "epoch", "first", "last", "reason"], "properties": {
        "publisher": {"type": "string"}, "epoch": {"type": "integer", "format": "int64"},
        "first": {"type": "integer", "format": "int64"}, "last": {"type": "integer", "format": "int64"},
        "reason": {"type": "string"}}}
    }
  }
})";

// OpenAPI describes a stream as the list of its items.
constexpr const char* topic_operations = R"({"get": {
  "operationId": "follow", "tags": ["topics"],
  "parameters": [{"name": "Last-Event-ID", "in": "header", "schema": {"type": "string"}},
                 {"name": "history", "in": "query", "schema": {"type": "integer", "format": "int32", "minimum": 0}}],
  "responses": {"default": {"$ref": "#/components/responses/Error"}, "200": {
    "description": "Server-sent events, each with JSON as its data.",
    "content": {"text/event-stream": {"schema": {"type": "array", "items": {"oneOf": [
      {"type": "object", "required": ["event", "data"],
       "properties": {"event": {"const": "ready"}, "data": {"type": "object"}}},
      {"type": "object", "required": ["data"],
       "properties": {"event": {"const": "message"}, "data": {"$ref": "#/components/schemas/Event"}}},
      {"type": "object", "required": ["event", "data"],
       "properties": {"event": {"const": "gap"}, "data": {"$ref": "#/components/schemas/Gap"}}},
      {"type": "object", "required": ["event", "data"],
       "properties": {"event": {"const": "end"}, "data": {"$ref": "#/components/schemas/Error"}}}]}}}}}}
}})";

constexpr const char* file_operations = R"({"post": {
  "operationId": "put", "tags": ["files"],
  "parameters": [{"name": "lease_ms", "in": "query", "schema": {"type": "integer", "format": "int64", "minimum": 0}},
                 {"name": "replicas", "in": "query", "schema": {"type": "integer", "format": "int32", "minimum": 0}}],
  "requestBody": {"content": {"application/octet-stream": {"schema": {"format": "binary"}}}},
  "responses": {"default": {"$ref": "#/components/responses/Error"}, "200": {
    "description": "The file's capability and size.",
    "content": {"application/json": {"schema": {"type": "object", "required": ["content", "bytes"], "properties": {
      "content": {"type": "string"}, "bytes": {"type": "integer", "format": "int64"}}}}}}}
}, "get": {
  "operationId": "get", "tags": ["files"],
  "parameters": [{"name": "Hanse-Capability", "in": "header", "required": true, "schema": {"type": "string"}}],
  "responses": {"default": {"$ref": "#/components/responses/Error"}, "200": {
    "description": "The file.", "content": {"application/octet-stream": {"schema": {"format": "binary"}}}}}
}})";

json reference_to(const std::string& component) {
  return {{"$ref", "#/components/" + component}};
}

json of_type(const char* type) {
  return {{"type", type}};
}

json any_of(json schemas) {
  return schemas.size() == 1 ? std::move(schemas[0]) : json{{"anyOf", std::move(schemas)}};
}

json or_null(json schema) {
  return schema.empty() ? schema : any_of(json::array({std::move(schema), of_type("null")}));
}

json as_content(json schema) {
  return {{"application/json", {{"schema", std::move(schema)}}}};
}

/// Returns a name that every generator takes for an identifier.
std::string identifier_of(std::string name) {
  std::ranges::replace_if(name, [](char c) { return !std::isalnum(c, std::locale::classic()); }, '_');
  return name;
}

/// Adds the paths and the schemas of one service.
class service_writer {
public:
  service_writer(json& document, const service_name& name, const interface& engine)
      : document_(document), name_(name), engine_(engine) {}

  void add_paths() {
    std::map<std::pair<std::string, bool>, std::vector<const handler*>> overloads;
    for (const auto& h : engine_.handlers) {
      overloads[{h.name, false}].push_back(&h);
      if (h.takes_key()) overloads[{h.name, true}].push_back(&h);
    }
    for (const auto& [place, handlers] : overloads) add_path(place.first, place.second, handlers);
  }

private:
  void add_path(const std::string& name, bool has_key, const std::vector<const handler*>& handlers) {
    auto requests = json::array(), results = json::array(), parameters = json::array();
    std::string summary;
    bool needs_body = true;
    for (const auto* h : handlers) {
      const auto given = h->parameters(has_key);
      needs_body = needs_body && !given.empty() && !given[0].is_optional;
      requests.push_back(request_of(*h, given));
      results.push_back(results_of(*h));
      summary += (summary.empty() ? "" : "; ") + h->text;
    }
    if (has_key) parameters.push_back(reference_to("parameters/key"));
    if (name_.protocol.empty()) parameters.push_back(reference_to("parameters/Idempotency-Key"));
    parameters.push_back(reference_to("parameters/traceparent"));
    document_["paths"]['/' + name_.path + (has_key ? "/{key}/" : "/") + name]["post"] = {
        {"operationId", identifier_of(name_.path + '_' + name + (has_key ? "_by_key" : ""))},
        {"tags", json::array({name_.path})},
        {"summary", summary},
        {"parameters", parameters},
        {"requestBody", {{"required", needs_body}, {"content", as_content(any_of(requests))}}},
        {"responses",
         {{"200", {{"description", "The handler's result."}, {"content", as_content(any_of(results))}}},
          {"default", reference_to("responses/Error")}}}};
  }

  json request_of(const handler& h, const std::vector<part>& given) {
    if (h.takes_bare(given)) return schema_of(*given[0].type);
    if (h.rest || (!h.has_names && !given.empty())) return tuple_of(given, h.rest);
    return object_of(given);
  }

  json results_of(const handler& h) {
    if (h.results_vary) return of_type("array");
    if (h.results.empty()) return of_type("null");
    return h.results.size() == 1 ? field_of(h.results[0]) : tuple_of(h.results);
  }

  json tuple_of(const std::vector<part>& parts, const shape* rest = nullptr) {
    json made{{"type", "array"}, {"minItems", std::ranges::count(parts, false, &part::is_optional)}};
    for (const auto& item : parts) made["prefixItems"].push_back(field_of(item));
    if (rest)
      made["items"] = schema_of(*rest);
    else
      made["maxItems"] = parts.size();
    return made;
  }

  json field_of(const part& field) {
    if (!field.literals.empty()) return {{"type", "string"}, {"enum", field.literals}};
    return field.is_nullable && field.fallback.empty() ? or_null(schema_of(*field.type)) : schema_of(*field.type);
  }

  json object_of(const std::vector<part>& fields) {
    json made{{"type", "object"}, {"properties", json::object()}, {"additionalProperties", false}};
    for (const auto& field : fields) {
      made["properties"][field.name] = field_of(field);
      if (!field.is_optional) made["required"].push_back(field.name);
    }
    return made;
  }

  static json integer_of(const shape& type) {
    const auto* format = type.max <= INT32_MAX ? "int32" : type.name == "uint64" ? "uint64" : "int64";
    if (type.max <= UINT32_MAX)
      return {{"type", "integer"}, {"format", format}, {"minimum", type.min}, {"maximum", type.max}};
    return {{"type", json::array({"integer", "string"})},
            {"format", format},
            {"pattern", "^-?[0-9]+$"},
            {"description", "An integer. Beyond 2^53 - 1, it is a string."}};
  }

  /// Returns null unless a list of the members has all that is sent, which it lacks for flags or bytes.
  static json enum_of(const shape& type) {
    if (type.choices.empty() || type.is_flags) return nullptr;
    json made = type.kind == shape::text ? of_type("string") : json::object();
    if (type.kind == shape::integer) made = {{"type", "integer"}, {"format", integer_of(type)["format"]}};
    for (const auto& member : type.choices) {
      const auto value = json::parse(member.value_json, nullptr, false);
      const bool is_large = value.is_number() && std::abs(value.get<double>()) > double{exact_integer_max};
      if (!value.is_primitive() || is_large) return nullptr;
      made["enum"].push_back(value);
      if (!member.name.empty()) made["x-enum-varnames"].push_back(member.name);
    }
    return made;
  }

  /// Whether two structs that have one name are the same, as far as their outermost level shows.
  static bool is_alike(const shape& a, const shape& b) {
    return a.name == b.name && std::ranges::equal(a.parts, b.parts, [](const part& x, const part& y) {
             return x.name == y.name && x.type->kind == y.type->kind && x.type->name == y.type->name;
           });
  }

  /// A struct is a component, so that generators name it and it can contain itself.
  json record_of(const shape& type) {
    if (const auto known = names_.find(&type); known != names_.end()) return reference_to("schemas/" + known->second);
    auto& schemas = document_["components"]["schemas"];
    const auto stem = identifier_of(name_.path + '_' + type.name);
    auto name = stem;
    for (int number = 2; schemas.contains(name); ++number) name = stem + std::to_string(number);
    schemas[name] = nullptr;
    names_[&type] = name;
    auto made = object_of(type.parts);
    made["properties"]["$unknown"] = {{"description", "The fields of a later version. Send them back unchanged."}};
    for (const auto& [other, other_name] : names_)
      if (other_name != name && is_alike(*other, type) && schemas[other_name] == renamed(made, name, other_name)) {
        if (schemas.dump().find("/" + name + '"') != std::string::npos) break; // an inner struct refers to it
        schemas.erase(name);
        return reference_to("schemas/" + (names_[&type] = other_name));
      }
    schemas[name] = made;
    return reference_to("schemas/" + name);
  }

  static json renamed(json schema, const std::string& from, const std::string& to) {
    if (schema == reference_to("schemas/" + from)) return reference_to("schemas/" + to);
    if (schema.is_structured())
      for (auto& inner : schema) inner = renamed(inner, from, to);
    return schema;
  }

  json variant_of(const shape& type) {
    auto choices = json::array();
    for (const auto& alternative : type.parts)
      choices.push_back(engine_.is_cpp ? object_of({alternative}) : schema_of(*alternative.type));
    if (!engine_.is_cpp && spells_integers(type)) choices.push_back(reference_to("schemas/LargeInteger"));
    return choices.empty() ? json::object() : any_of(choices);
  }

  json schema_of(const shape& type) {
    if (auto members = enum_of(type); !members.is_null()) return members;
    switch (type.kind) {
    case shape::boolean:
      return of_type("boolean");
    case shape::integer:
      return integer_of(type);
    case shape::real:
      return reference_to("schemas/Float");
    case shape::text:
      return of_type("string");
    case shape::binary:
      return {{"type", "string"}, {"format", "byte"}, {"contentEncoding", "base64"}};
    case shape::identity:
      return {{"type", "string"}, {"description", "An identity, such as hk1…"}};
    case shape::atom:
      return {{"const", type.name}};
    case shape::list:
      return {{"type", "array"}, {"items", field_of(type.parts[0])}};
    case shape::map:
      if (type.has_text_keys()) return {{"type", "object"}, {"additionalProperties", field_of(type.parts[1])}};
      return {{"type", "array"}, {"items", tuple_of(type.parts)}};
    case shape::tuple:
      return tuple_of(type.parts);
    case shape::variant:
      return variant_of(type);
    case shape::record:
      return record_of(type);
    case shape::wrapper:
      return wrapper_of(type);
    default:
      return json::object();
    }
  }

  /// A wrapper has no component, so one that contains itself ends in an open schema.
  json wrapper_of(const shape& type) {
    if (std::ranges::find(wrappers_, &type) != wrappers_.end()) return json::object();
    wrappers_.push_back(&type);
    auto made = field_of(type.parts[0]);
    wrappers_.pop_back();
    return made;
  }

  json& document_;
  const service_name& name_;
  const interface& engine_;
  std::map<const shape*, std::string> names_;
  std::vector<const shape*> wrappers_;
};

void add_paths_below(json& document, const std::string& root, const std::vector<service_name>& names,
                     const char* operations) {
  for (const auto& name : names)
    for (auto& operation : document["paths"][root + name.path] = json::parse(operations))
      operation["operationId"] = identifier_of(operation["operationId"].get<std::string>() + '_' + name.path);
}

/// Different names can give one identifier, such as the handler visit_by_key and the handler visit with a key.
void make_ids_unique(json& paths) {
  std::set<std::string> taken;
  for (auto& path : paths)
    for (auto& operation : path) {
      auto& id = operation["operationId"].get_ref<std::string&>();
      const auto stem = id;
      for (int number = 2; taken.contains(id); ++number) id = std::format("{}_{}", stem, number);
      taken.insert(id);
    }
}

} // namespace

nlohmann::json openapi_document(std::deque<service>& services, const served_names& names) {
  auto document = json::parse(document_frame);
  std::string missing;
  for (auto& s : services) {
    if (const auto found = s.fresh(steady_now()))
      service_writer{document, s.name, (*found)->engine}.add_paths();
    else
      missing += "The paths of " + s.name.path + " are missing: " + to_string(found.error()) + ".\n";
  }
  if (!missing.empty()) document["info"]["description"] = missing;
  add_paths_below(document, "/topics/", names.topics, topic_operations);
  add_paths_below(document, "/files/", names.file_domains, file_operations);
  make_ids_unique(document["paths"]);
  return document;
}

} // namespace hanse::app::ingress
