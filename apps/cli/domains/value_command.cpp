// hanse domain set, get, keys, erase, watch: the values that all members of a domain see.
#include "hanse/cli/request_command.hpp"
#include "hanse/control/requests/values.hpp"
#include "hanse/crypto/bytes.hpp"
#include "hanse/protocols/wire/codec.hpp"
#include "hanse/text/json/json_document.hpp"
#include "hanse/text/text_table.hpp"

#include <ostream>

namespace hanse::app {
namespace {

using nlohmann::json;

constexpr std::uint32_t watch_wait_ms = 1000; // short, because a node that stops waits for its requests

struct value_options {
  std::string domain, key, value;
  std::uint64_t count = 0; ///< of `watch`; 0: no end
};

/// The bytes of the value in an answer.
std::string value_of_answer(const json& answer) {
  if (!answer.contains("hex")) return answer.at("value");
  const auto binary = from_hex(answer.at("hex").get<std::string>());
  return binary ? std::string{as_text(*binary)} : std::string{};
}

void write_value(command_context& c, const char* doing, const json& request) {
  if (const auto answer = c.ask(doing, request, std::chrono::seconds{20})) // a restarted node may wait for 15 s
    c.print(*answer, [&] { c.out << "done: " << field(*answer, "done") << '\n'; });
}

json set_request(const char* command, const value_options& o) {
  json request{{"command", command}, {"domain", o.domain}, {"key", o.key}};
  if (is_utf8(o.value))
    request["value"] = o.value;
  else
    request["hex"] = to_hex(as_byte_view(o.value));
  return request;
}

void set_value(command_context& c, const value_options& o) {
  write_value(c, "write the value", set_request("domain_set", o));
}

void put_value(command_context& c, const value_options& o) {
  write_value(c, "write the value", set_request("domain_put", o));
}

void erase_value(command_context& c, const value_options& o) {
  write_value(c, "erase the value", {{"command", "domain_erase"}, {"domain", o.domain}, {"key", o.key}});
}

void get_value(command_context& c, const value_options& o) {
  const auto answer = c.ask("read the value", {{"command", "domain_get"}, {"domain", o.domain}, {"key", o.key}});
  if (answer) c.print(*answer, [&] { c.raw << value_of_answer(*answer) << '\n'; });
}

void list_keys(command_context& c, const value_options& o) {
  domain_keys_request request{.domain = o.domain, .prefix = o.key};
  domain_keys_request::reply all;
  for (bool more = true; more;) {
    const auto page = c.ask("list the keys", request);
    if (!page) return;
    all.domain = page->domain;
    all.keys.insert(all.keys.end(), page->keys.begin(), page->keys.end());
    more = page->more;
    if (more) request.after = all.keys.back();
    request.domain = to_string(page->domain);
  }
  c.print(json{{"domain", request.domain}, {"keys", all.keys}}, [&] {
    for (const auto& key : all.keys) c.out << printable(key) << '\n';
  });
}

void watch_values(command_context& c, const value_options& o) {
  json request{{"command", "domain_watch"}, {"domain", o.domain}, {"prefix", o.key}, {"wait_ms", watch_wait_ms}};
  for (std::uint64_t printed = 0; c.out; c.out.flush()) {
    const auto page = c.ask("watch the values", request);
    if (!page) return;
    for (const auto& change : page->at("changes")) {
      if (c.json)
        c.out << to_line(change) << '\n';
      else if (change.contains("hex") || !change.at("value").is_null())
        c.out << "set " << field(change, "key") << ' ' << printable(value_of_answer(change)) << '\n';
      else
        c.out << "erase " << field(change, "key") << '\n';
      if (++printed == o.count) return;
    }
    request["since"] = page->at("next");
  }
}

} // namespace

void add_value_commands(CLI::App& domain, command_context& context) {
  const auto add = [&](const char* name, const char* about, auto* run, const std::string& example) {
    const auto footer = "Example:\n  hanse domain " + std::string{name} + " lab" + example;
    auto made = add_command(domain, context, name, about, run, footer.c_str());
    made.first.add_option("DOMAIN", made.second.domain, "The domain's identity, or its name")->required();
    return made;
  };
  const auto add_with_key = [&](const char* name, const char* about, auto* run, const std::string& example) {
    auto made = add(name, about, run, " colour" + example);
    made.first.add_option("KEY", made.second.key, "At most 256 bytes")->required();
    return made;
  };
  for (auto [command, o] : {add_with_key("set", "Set a value that all members see", set_value, " red"),
                            add_with_key("put", "The same as set", put_value, " red")})
    command.add_option("VALUE", o.value, "At most 16 KiB")->required();
  add_with_key("get", "Print a value of the domain", get_value, "");
  add_with_key("erase", "Remove a value from the domain", erase_value, "");
  auto [keys, listed] = add("keys", "List the keys of the domain's values", list_keys, "");
  keys.add_option("PREFIX", listed.key, "Only keys that begin with this");
  auto [watch, watched] = add("watch", "Print the domain's values and their changes, until Ctrl-C", watch_values, "");
  watch.add_option("PREFIX", watched.key, "Only keys that begin with this");
  watch.add_option("--count", watched.count, "End after this many lines");
}

} // namespace hanse::app
