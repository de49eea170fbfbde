// hanse domain set, update, get, keys, erase, watch: the values that all members of a domain see.
#include "hanse/cli/request_command.hpp"
#include "hanse/control/requests/values.hpp"
#include "hanse/text/json/json_document.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"

#include <ostream>

namespace hanse::app {
namespace {

using nlohmann::json;

constexpr std::uint32_t watch_wait_ms = 1000;           // short, because a node that stops waits for its requests
constexpr std::chrono::seconds value_write_timeout{20}; // a restarted node may wait for 15 s
constexpr std::size_t update_bytes_max = 256 << 10;     // more: a request does not fit into the message of --node
constexpr std::size_t change_line_max = 1 << 20;

struct value_options {
  std::string domain, key, value;
  std::uint64_t count = 0; ///< of `watch`; 0: no end
};

template <request_type Request>
void write_value(command_context& c, const char* doing, const Request& request) {
  if (const auto answer = c.ask(doing, request, value_write_timeout))
    c.print(*answer, [&] { c.out << "done: " << answer->done << '\n'; });
}

void set_value(command_context& c, const value_options& o) {
  write_value(c, "write the value", domain_set_request{o.domain, keyed_value::of(o.key, o.value)});
}

void put_value(command_context& c, const value_options& o) {
  write_value(c, "write the value", domain_put_request{{o.domain, keyed_value::of(o.key, o.value)}});
}

void erase_value(command_context& c, const value_options& o) {
  write_value(c, "erase the value", domain_erase_request{o.domain, o.key});
}

/// Reads a line as `watch --json` prints it. Only an explicit null erases, so that a forgotten value destroys nothing.
expected<keyed_value> change_in_line(const std::string& line) {
  const auto given = parse_json(line);
  if (!given || !given->is_object() || given->contains("value") == given->contains("hex"))
    return error{errc::bad_value, R"(expected a line like {"key": "colour", "value": "red"}; the value null erases)"};
  keyed_value change;
  HANSE_CHECK(read_request_into(*given, forms::fields_of(change)));
  return change;
}

/// Writes the lines of standard input in batches. A batch also leaves when the input pauses.
void update_values(command_context& c, const value_options& o) {
  domain_update_request request{.domain = o.domain};
  std::size_t size_bytes = 0, first_line = 0;
  std::uint64_t written = 0;
  const auto send = [&] {
    if (request.changes.empty()) return c.exit_code == exit_ok;
    const auto done = c.ask("write the values", request, value_write_timeout);
    if (done)
      written += request.changes.size();
    else
      c.err << "       The lines before line " << first_line << " are written, and later ones may be.\n";
    request.changes.clear();
    size_bytes = 0;
    return done.has_value();
  };
  const auto add = [&](const std::string& line, std::size_t number) {
    auto change = change_in_line(line);
    if ((!change || request.changes.size() == changes_at_once_max || size_bytes >= update_bytes_max) && !send())
      return false;
    if (!change) {
      c.fail("read line " + std::to_string(number), change.error());
      c.err << "       The lines before it are written.\n";
      return false;
    }
    if (request.changes.empty()) first_line = number;
    request.changes.push_back(*std::move(change));
    size_bytes += line.size();
    return true;
  };
  const auto read = read_input_lines(change_line_max, add, send);
  if (!send()) return;
  if (!read) return c.fail("read the values", read.error());
  c.print(json{{"written", written}}, [&] { c.out << "done: " << written << " changes\n"; });
}

void get_value(command_context& c, const value_options& o) {
  const auto answer = c.ask("read the value", domain_get_request{o.domain, o.key});
  if (answer) c.print(*answer, [&] { c.raw << answer->entry.data().value_or("") << '\n'; });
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
  domain_watch_request request{.domain = o.domain, .prefix = o.key, .wait_ms = watch_wait_ms};
  for (std::uint64_t printed = 0; c.out; c.out.flush()) {
    const auto page = c.ask("watch the values", request);
    if (!page) return;
    for (const auto& change : page->changes) {
      if (c.json)
        c.out << to_line(message_of(change)) << '\n';
      else if (const auto data = change.data())
        c.out << "set " << printable(change.key) << ' ' << printable(*data) << '\n';
      else
        c.out << "erase " << printable(change.key) << '\n';
      if (++printed == o.count) return;
    }
    request.since = page->next;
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
  add("update", "Set and erase many values: one for each line of the input, as `watch --json` prints it", update_values,
      R"( <<< '{"key": "colour", "value": "red"}')");
  add_with_key("get", "Print a value of the domain", get_value, "");
  add_with_key("erase", "Remove a value from the domain", erase_value, "");
  auto [keys, listed] = add("keys", "List the keys of the domain's values", list_keys, "");
  keys.add_option("PREFIX", listed.key, "Only keys that begin with this");
  auto [watch, watched] = add("watch", "Print the domain's values and their changes, until Ctrl-C", watch_values, "");
  watch.add_option("PREFIX", watched.key, "Only keys that begin with this");
  watch.add_option("--count", watched.count, "End after this many lines");
}

} // namespace hanse::app
