// hanse sub
#include "hanse/cli/content/event_commands.hpp"
#include "hanse/cli/request_command.hpp"
#include "hanse/control/control_client.hpp"
#include "hanse/control/requests/nodes.hpp"
#include "hanse/control/requests/topics.hpp"
#include "hanse/crypto/bytes.hpp"
#include "hanse/text/json/json_document.hpp"
#include "hanse/text/text_file.hpp"

#include <csignal>

namespace hanse::app {
namespace {

using nlohmann::json;

constexpr std::uint64_t sub_small_fetch = 256; ///< events that fit a message of --node
constexpr std::uint32_t sub_wait_ms = 1000;    ///< short, because a node that stops waits for its requests
constexpr std::chrono::seconds sub_timeout{10};

struct sub_options {
  std::string topic, domain, tag, cursor_file;
  std::uint32_t history = 0;
  std::uint64_t count = 0; ///< 0: no end
  time_ms keeper_timeout_ms = 0;
  bool wait_for_replicas = true;
  bool gaps = false;
};

/// Returns nothing if the file does not exist yet, or is empty as mktemp leaves it.
expected<std::optional<topic_cursor>> read_cursor_file(const std::string& file) {
  const auto text = read_text_file(file, control_line_max);
  if (!text && text.code() != errc::not_found) return text.error();
  auto line = text ? std::string_view{*text} : std::string_view{};
  line = line.substr(0, line.find_last_not_of(" \t\r\n") + 1);
  if (line.empty()) return std::optional<topic_cursor>{};
  auto cursor = parse_topic_cursor(line);
  if (!cursor) return error{errc::bad_value, file + " has no cursor; name another file, or remove it to begin anew"};
  return std::optional{*std::move(cursor)};
}

/// Replaces the file. Ctrl-C waits until that is done, so that the next run does not repeat what was printed.
expected<unit> write_cursor_file(const std::string& file, const std::string& cursor) {
  sigset_t stops, before;
  sigemptyset(&stops);
  for (const int signal : {SIGINT, SIGTERM, SIGHUP}) sigaddset(&stops, signal);
  ::pthread_sigmask(SIG_BLOCK, &stops, &before);
  auto written = replace_file(file, cursor + '\n');
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return written;
}

/// Prints the events of a subscription. If the node ends it, for example for lack of memory, the printer
/// subscribes again and continues after the last event that it has printed.
class event_printer {
public:
  event_printer(command_context& c, const sub_options& o) : c_(c), o_(o), topic_(o.topic), left_(o.count) {}

  /// Runs until Ctrl-C, `count` events, or an error, which it reports.
  void run() {
    if (!o_.cursor_file.empty()) {
      auto stored = read_cursor_file(o_.cursor_file);
      if (!stored) return c_.fail("read the cursor", stored.error());
      has_place_ = stored->has_value();
      if (has_place_) cursor_ = **stored;
    }
    if (!c_.ask("subscribe", status_request{})) return; // waits for a node that is starting
    if (const auto opened = subscribe(); !opened) return c_.fail_to_ask("subscribe", opened.error());
    while (c_.out) {
      if (const auto saved = save_cursor(); !saved) return c_.fail("write the cursor", saved.error());
      if (o_.count != 0 && left_ == 0) return;
      auto answer = fetch();
      if (!answer) return c_.fail("get events", answer.error());
      if (const auto printed = print(*answer); !printed) return c_.fail("get events", printed.error());
    }
  }

private:
  expected<unit> subscribe() {
    session_.reset();
    HANSE_TRY(auto session, control_session::open(c_.socket())); // holds its place among the node's clients
    topic_subscribe_request request{.topic = topic_,
                                    .domain = o_.domain,
                                    .tag = o_.tag,
                                    .history = o_.history,
                                    .notices = true,
                                    .wait_for_replicas = o_.wait_for_replicas,
                                    .keeper_timeout_ms = o_.keeper_timeout_ms};
    if (has_place_)
      request.cursor = to_string(cursor_);
    else
      request.began_ms = began_ms_;
    HANSE_TRY(const auto opened, session.ask(request, sub_timeout));
    if (began_ms_ == 0) begin(opened);
    subscription_ = opened.subscription;
    session_.emplace(std::move(session));
    return ok();
  }

  void begin(const topic_subscribe_request::reply& opened) {
    began_ms_ = opened.began_ms;
    if (!opened.topic || has_place_) return;
    cursor_.topic = *opened.topic;
    cursor_.since_ms = o_.history > 0 ? 0 : began_ms_;
    topic_ = to_string(cursor_.topic);
  }

  expected<topic_events_request::reply> fetch() {
    const bool is_direct = split_node_address(c_.socket()).second.empty();
    const std::uint64_t most = is_direct ? events_at_once_max : sub_small_fetch;
    const auto count = static_cast<std::uint32_t>(o_.count == 0 ? most : std::min(left_, most));
    const auto ask = [&] {
      return session_->ask(topic_events_request{subscription_, count, sub_wait_ms, true, true}, sub_timeout);
    };
    auto answer = ask();
    const auto code = answer.code(); // a process that was suspended finds its deadline passed
    const bool has_ended = code == errc::not_found || code == errc::link_closed || code == errc::timed_out;
    if (answer || !has_ended || !subscribe()) return answer;
    return ask();
  }

  expected<unit> print(topic_events_request::reply& answer) {
    for (auto& item : answer.events)
      HANSE_CHECK(item.start ? take_start(*item.start) : item.gap ? take_gap(item) : take_events(std::move(item)));
    flush();
    return ok();
  }

  expected<unit> take_start(const std::string& cursor) {
    if (!o_.tag.empty()) return ok();
    HANSE_TRY(cursor_, parse_topic_cursor(cursor));
    has_place_ = true;
    return ok();
  }

  expected<unit> take_gap(const subscription_item& item) {
    const auto& gap = *item.gap;
    if (item.kept.value_or(false)) {
      HANSE_TRY(const auto chain, chain_of(gap.publisher, gap.epoch));
      if (!pass(item.topic, chain, gap.last)) return ok();
    }
    if (o_.gaps && c_.json) {
      lines_ += to_line(message_of(item)) + '\n';
      return ok();
    }
    flush();
    const auto* unmissed = gap.reason == "refused" ? "skipped " : "the history lacks ";
    c_.err << "hanse: " << (item.missed.value_or(true) ? "missed " : unmissed) << gap.last - gap.first + 1
           << " events of " << gap.publisher << ", epoch " << gap.epoch << ", numbers " << gap.first << " to "
           << gap.last << ": " << gap.reason << '\n';
    return ok();
  }

  /// Prints an event and those that follow it in the same item.
  expected<unit> take_events(subscription_item item) {
    if (!item.publisher || !item.epoch || !item.seq || !item.msgpack)
      return error{errc::schema_mismatch, "the node has sent an incomplete event; use the same release for both"};
    HANSE_TRY(const auto chain, chain_of(*item.publisher, *item.epoch));
    auto bodies = std::exchange(item.following, {}).value_or(std::vector<bytes>{});
    bodies.insert(bodies.begin(), *std::exchange(item.msgpack, {}));
    auto shown = c_.json ? message_of(item) : json{};
    for (std::size_t i = 0; i < bodies.size(); ++i) {
      const auto seq = *item.seq + i;
      if (item.causal.value_or(false) && !pass(item.topic, chain, seq)) continue;
      if (left_ > 0) --left_;
      auto spelt = body_to_json(bodies[i]);
      json body = spelt ? *std::move(spelt) : json{{"$bytes", to_hex(bodies[i])}};
      if (c_.json) {
        shown["seq"] = seq;
        shown["body"] = std::move(body);
        lines_ += to_line(shown);
      } else {
        lines_.append(*item.publisher).append(1, ' ').append(std::to_string(seq)).append(1, ' ');
        lines_ += body.dump(-1, ' ', true, json::error_handler_t::replace);
      }
      lines_ += '\n';
    }
    return ok();
  }

  expected<chain_key> chain_of(const std::string& publisher, std::uint64_t epoch) {
    auto& known = publishers_[publisher];
    if (!known) {
      HANSE_TRY(known, identity::parse(publisher));
    }
    return chain_key{known, epoch};
  }

  /// Moves the cursor past an event or a gap. Returns false if it was printed before. That happens with a tag, which
  /// has no cursor at the node, so that a new subscription repeats what has come since the first one began.
  bool pass(const std::string& topic, const chain_key& chain, std::uint64_t seq) {
    auto& cursor = o_.tag.empty() ? cursor_ : cursors_of_tag_[topic];
    if (!o_.tag.empty() && seq <= cursor.mark_of(chain)) return false;
    cursor.pass(chain, seq);
    has_place_ = o_.tag.empty();
    return true;
  }

  void flush() {
    c_.out << lines_ << std::flush;
    lines_.clear();
  }

  expected<unit> save_cursor() {
    // Before the node has said where the history begins, the cursor stands for all of it.
    if (o_.cursor_file.empty() || (!has_place_ && o_.history > 0)) return ok();
    auto text = to_string(cursor_);
    if (text == saved_) return ok();
    saved_ = std::move(text);
    return write_cursor_file(o_.cursor_file, saved_);
  }

  command_context& c_;
  const sub_options& o_;
  std::string topic_;
  std::uint64_t left_; ///< of --count
  std::optional<control_session> session_;
  std::uint64_t subscription_ = 0;
  time_ms began_ms_ = 0;
  bool has_place_ = false; ///< the cursor comes from the file or the node, or has passed an event
  topic_cursor cursor_;
  std::map<std::string, topic_cursor> cursors_of_tag_;
  std::map<std::string, identity> publishers_; ///< parsing an identity is slow
  std::string lines_;                          ///< not yet printed
  std::string saved_;                          ///< what the file has
};

void print_events(command_context& c, const sub_options& o) {
  if (o.topic.empty() && (o.tag.empty() || o.domain.empty()))
    return c.usage_error("name a topic, or give --domain and --tag");
  if (o.cursor_file == "-") return c.usage_error("--cursor needs a file that it can read and replace");
  if (o.gaps && !c.json) return c.usage_error("--gaps needs --json; without both, gaps are on standard error");
  event_printer{c, o}.run();
}

} // namespace

void add_sub_command(CLI::App& parent, command_context& context) {
  auto [sub, wanted] =
      add_command(parent, context, "sub", "Print the events of a topic, one on each line, until Ctrl-C", print_events,
                  "Example:\n  hanse sub news --history 10\n  hanse sub news --cursor news.cursor\n"
                  "  hanse sub --domain lab --tag weather --json");
  auto* one = sub.add_option("TOPIC", wanted.topic, "The topic's identity, or its name");
  auto* tag =
      sub.add_option("--tag", wanted.tag, "Subscribe to all topics with this tag, also to later ones")->excludes(one);
  sub.add_option("--domain", wanted.domain, "The domain of the tag")->needs(tag);
  sub.add_option("--history", wanted.history, "How many earlier events to print first; 1000000 means the whole log")
      ->check(CLI::Range(std::uint32_t{0}, topic_history_max));
  sub.add_option("--cursor", wanted.cursor_file,
                 "A file that records what was printed; if it exists, continue there and ignore --history")
      ->excludes(tag);
  sub.add_option("--keeper-timeout", wanted.keeper_timeout_ms,
                 "Milliseconds to wait for an absent log replica before its events become a gap; without it, wait")
      ->check(CLI::Range(time_ms{1}, wire_number_max));
  sub.add_flag("--wait-for-replicas,!--no-wait-for-replicas", wanted.wait_for_replicas,
               "Wait for every absent log replica that may have missing events (the default), or not for those that "
               "only sync files reach");
  sub.add_flag("--gaps", wanted.gaps, "With --json, print gaps among the events instead of on standard error");
  sub.add_option("--count", wanted.count, "End after this many events");
}

} // namespace hanse::app
