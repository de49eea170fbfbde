// hanse topic create, list, show, keep and remove.
#include "hanse/cli/content/event_commands.hpp"
#include "hanse/cli/passphrase.hpp"
#include "hanse/cli/request_command.hpp"
#include "hanse/control/requests/domains.hpp"
#include "hanse/control/requests/topics.hpp"
#include "hanse/protocols/topics/topic_advert.hpp"
#include "hanse/protocols/topics/topic_ruling.hpp"
#include "hanse/text/json/units.hpp"
#include "hanse/text/text_table.hpp"

#include <algorithm>
#include <iostream>

namespace hanse::app {
namespace {

struct topic_create_options {
  std::string key, passphrase_file, domain, name;
  std::vector<std::string> tags, publishers;
};

expected<signed_topic_advert> make_advert(const topic_create_options& o, const std::string& domain) {
  topic_advert a;
  HANSE_TRY(const auto key, load_key(o.key, {o.passphrase_file}));
  a.topic = key.identity();
  a.version = wall_clock_ms();
  HANSE_TRY(a.domain, identity::parse(domain));
  a.name = o.name;
  a.tags = o.tags;
  for (const auto& p : o.publishers) {
    HANSE_TRY(const auto id, identity::parse(p));
    a.publishers.push_back(id);
  }
  std::ranges::sort(a.tags);
  std::ranges::sort(a.publishers);
  HANSE_CHECK(check(a));
  return sign(a, key);
}

void print_created(command_context& c, const topic_entry& made) {
  c.print(made, [&] { c.out << "topic  " << to_string(made.topic) << '\n'; });
  if (!made.listed)
    c.err << "hanse: the topic has neither its name nor its tags, because this node may not publish in the domain\n";
  else if (made.wanted_name)
    c.err << "hanse: another topic holds this name; use the identity, or see `hanse topic remove`\n";
}

void create_by_name(command_context& c, const topic_create_options& o) {
  if (o.name.empty() || !o.tags.empty() || !o.publishers.empty())
    return c.usage_error("give --name alone, or --key for a topic with tags or publishers");
  auto answer = c.ask("create the topic", topic_create_request{o.domain, o.name});
  if (answer) print_created(c, *answer);
}

void create(command_context& c, const topic_create_options& o) {
  if (o.key.empty()) return create_by_name(c, o);
  auto known = c.ask("find the domain", domain_status_request{o.domain});
  if (!known) return;
  const auto& domain = known->domains.at(0);
  auto advert = make_advert(o, to_string(domain.origin ? domain.origin : domain.domain));
  if (!advert) return c.fail("create the topic", advert.error());
  auto answer = c.ask("add the topic to the node", topic_add_request{advert->wire});
  if (answer) print_created(c, *answer);
}

void print_topics(command_context& c, const topic_list_request::reply& known) {
  text_table table{{"topic", "name", ">nodes", ">delivered", "here"}};
  for (const auto& t : known.topics) {
    const auto* state = t.joined ? "joined" : t.here ? "joining" : "-";
    const auto nodes = t.nodes.size() + (t.here ? 1 : 0); // a node does not list itself
    table.add({to_string(t.topic), printable(t.wanted_name ? '(' + *t.wanted_name + ')' : t.name),
               std::to_string(nodes), std::to_string(t.delivered), state});
  }
  table.print(c.out);
}

/// Returns a log replica with its retention, as `hanse topic keep` takes it.
std::string replica_in_words(const log_replica_entry& r) {
  constexpr std::uint64_t day_ms = 86'400'000;
  const auto limit = [](retention_limit given, std::uint64_t large, const char* large_unit, const char* unit) {
    if (given.value == topic_retention::unlimited) return std::string{"unlimited"};
    const bool is_whole = given.value % large == 0;
    return std::format("{}{}", is_whole ? given.value / large : given.value, is_whole ? large_unit : unit);
  };
  return std::format("{}, --age {} --bytes {}{}{}", to_string(r.node), limit(r.age_ms, day_ms, "d", "ms"),
                     limit(r.size_bytes, 1 << 20, "MiB", "B"), r.automatic ? ", automatic" : "",
                     r.has_disk ? "" : ", without a lasting disk");
}

void print_topic(command_context& c, const topic_entry& t) {
  const auto line = [&c](std::string_view label, const std::string& text) {
    c.out << std::format("{:16}{}\n", label, printable(text));
  };
  line("topic", to_string(t.topic));
  line("name", t.wanted_name ? "none, because another topic is called " + *t.wanted_name : t.name);
  line("domain", to_string(t.domain) + (t.why ? ": " + *t.why : ""));
  for (const auto& tag : t.tags) line("tag", tag);
  for (const auto& publisher : t.publishers) line("publisher", to_string(publisher));
  if (t.here) line("node", t.joined ? "this node" : "this node, which is joining");
  for (const auto& node : t.nodes) line("node", to_string(node));
  for (const auto& replica : t.keepers) line("log replica", replica_in_words(replica));
  for (const auto& node : t.awaited) line("absent replica", to_string(node));
  for (const auto& publisher : t.forked) line("has forked", to_string(publisher));
  if (const auto& log = t.archive)
    line("log", std::format("{} events in {}, {} lost", log->events, size_text(log->size_bytes), log->lost));
  line("events", std::format("{} published, {} unconfirmed, {} delivered, {} pending, {} lost", t.published,
                             t.unconfirmed, t.delivered, t.pending, t.lost));
  line("dropped", std::format("{} duplicates, {} unauthorised, {} invalid", t.duplicates, t.unauthorised, t.invalid));
}

void print_topic_done(command_context& c, const topic_done&) {
  c.out << "done\n";
}

struct topic_keep_options {
  std::string topic, age, size;
  bool ends = false, force = false;
};

/// Converts a limit of retention for the node. An age needs its unit, because 30 ms in place of 30 days erases the log.
std::optional<retention_limit> retention_limit_in(const std::string& text, number_unit unit) {
  if (text == "unlimited") return retention_limit{topic_retention::unlimited};
  auto number = parse_quantity(text, unit);
  if (!number && unit == number_unit::bytes) number = parse_quantity(text + 'B', unit);
  if (!number || *number == 0) return std::nullopt;
  return retention_limit{*number};
}

void keep_topic(command_context& c, const topic_keep_options& o) {
  const topic_keep_request request{o.topic, !o.ends, o.force, retention_limit_in(o.age, number_unit::milliseconds),
                                   retention_limit_in(o.size, number_unit::bytes)};
  if (!o.age.empty() && !request.age_ms)
    return c.usage_error("--age is a time with its unit, such as 30d, or the word unlimited");
  if (!o.size.empty() && !request.size_bytes)
    return c.usage_error("--bytes is a size above 0, such as 10GiB, or the word unlimited");
  if (const auto answer = c.ask("keep the topic", request, std::chrono::seconds{15}))
    c.print(*answer, [&] { print_topic_done(c, *answer); });
}

struct topic_remove_options {
  std::string topic, key, passphrase_file;
  bool force = false;
};

void remove_topic(command_context& c, const topic_remove_options& o) {
  topic_remove_request request{o.topic, o.force};
  if (!o.key.empty()) {
    const auto key = load_key(o.key, {o.passphrase_file});
    if (!key) return c.fail("read the key", key.error());
    const auto known = c.ask("find the topic", topic_show_request{o.topic});
    if (!known) return;
    const topic_ruling removal{key->identity(), wall_clock_ms(), known->domain, known->topic, topic_verdict::removed};
    request.removal = sign(removal, *key).wire;
  }
  if (const auto answer = c.ask("remove the topic", request)) c.print(*answer, [&] { print_topic_done(c, *answer); });
}

} // namespace

void add_topic_commands(CLI::App& program, command_context& context) {
  auto& t = add_group(program, "topic", "Create, list, show, keep and remove topics",
                      "hanse topic create --key news.key --domain lab --name news");
  auto [made, o] = add_command(
      t, context, "create", "Create a topic, or publish a new version of it", create,
      "Example:\n  hanse id new --out news.key\n  hanse topic create --key news.key --domain lab --name news");
  made.add_option("--key", o.key, "The topic's key file; without it, the name alone identifies the topic");
  made.add_option("--passphrase-file", o.passphrase_file, passphrase_file_help);
  made.add_option("--domain", o.domain, "The domain that the topic belongs to")->required();
  made.add_option("--name", o.name, "A name for people");
  made.add_option("--tag", o.tags, "A subject of the topic; may be repeated");
  made.add_option("--publisher", o.publishers,
                  "An identity that may publish; may be repeated; by default all that the domain permits");
  const auto* topic_help = "The topic's identity, or its name";
  add_question<topic_list_request>(t, context, "list", "List the topics that the node knows", "hanse topic list",
                                   "list the topics", print_topics);
  auto [show, shown] = add_question<topic_show_request>(t, context, "show", "Show a topic: its nodes, counts, forks",
                                                        "hanse topic show news", "show the topic", print_topic);
  show.add_option("TOPIC", shown.topic, topic_help)->required();
  auto [keep, kept] =
      add_command(t, context, "keep", "Make this node a log replica: store a topic's events for all members",
                  keep_topic, "Example:\n  hanse topic keep news --age 30d --bytes 10GiB");
  keep.add_option("TOPIC", kept.topic, topic_help)->required();
  auto* end = keep.add_flag("--end", kept.ends, "Stop being a log replica");
  keep.add_flag("--force", kept.force, "End even the last log replica, whose log then drops its old events")
      ->needs(end);
  keep.add_option("--age", kept.age, "How long the log keeps an event, or unlimited; at first 400d")->excludes(end);
  keep.add_option("--bytes", kept.size, "How large the log may grow, or unlimited; at first 1GiB")->excludes(end);
  auto [remove, removed] =
      add_command(t, context, "remove", "Remove a topic at all members; needs the permission expel", remove_topic,
                  "Example:\n  hanse topic remove news");
  remove.add_option("TOPIC", removed.topic, topic_help)->required();
  remove.add_flag("--force", removed.force, "Remove the topic even if it has a log replica");
  remove.add_option("--key", removed.key, "Also erase the events at all members: the owner's key file, or the topic's");
  remove.add_option("--passphrase-file", removed.passphrase_file, passphrase_file_help);
  add_pub_command(program, context);
  add_sub_command(program, context);
}

} // namespace hanse::app
