// The requests about topics and their events.
#pragma once

#include "hanse/control/requests/origins.hpp"
#include "hanse/protocols/topics/topic_cursor.hpp"
#include "hanse/protocols/topics/topic_keeping.hpp"

namespace hanse::app {

inline constexpr std::uint32_t events_at_once_max = 4096; ///< in a request or a reply
inline constexpr std::uint32_t topic_wait_max_ms = 5000;  ///< longer: a node that stops waits longer for its requests
inline constexpr std::uint64_t subscription_number_max = (std::uint64_t{1} << 53) - 1; ///< exact in every JSON parser

/// A limit of a topic's log. A message has a number, or the word "unlimited".
struct retention_limit {
  std::uint64_t value = 0;
};

template <>
struct forms::form<retention_limit> {
  static void read(const nlohmann::json& from, void* to, const field_reading& reading) {
    static_cast<retention_limit*>(to)->value =
        from == "unlimited" ? topic_retention::unlimited : read_unsigned(from, topic_retention::unlimited, reading);
  }
  static nlohmann::json write(void* from) {
    const auto limit = static_cast<retention_limit*>(from)->value;
    return limit == topic_retention::unlimited ? nlohmann::json("unlimited") : nlohmann::json(limit);
  }
  static nlohmann::json describe() { return form<std::int64_t>::describe(); }
};

// --- topics ---

struct log_replica_entry {
  identity node = {};
  retention_limit age_ms = {}, size_bytes = {};
  bool has_disk = false, automatic = false;

  void fields(field_list& f) {
    f("node", node);
    f("age_ms", age_ms, "a number, or `\"unlimited\"`");
    f("bytes", size_bytes, "a number, or `\"unlimited\"`");
    f("has_disk", has_disk);
    f("automatic", automatic, "true if it [serves only its own durable subscribers](topics.md#automatic-logs)");
  }
};

struct topic_log_size {
  std::uint64_t events = 0, size_bytes = 0, lost = 0;

  void fields(field_list& f) {
    f("events", events);
    f("bytes", size_bytes);
    f("lost", lost);
  }
};

/// What a node knows about a topic.
struct topic_entry {
  identity topic = {}, domain = {};
  std::string name = {}, dissemination = {};
  std::optional<std::string> wanted_name = {}, why = {};
  std::optional<identity> creator = {};
  std::uint64_t version = 0;
  std::vector<std::string> tags = {};
  std::vector<identity> publishers = {}, nodes = {}, neighbours = {}, eager = {}, forked = {}, awaited = {};
  bool listed = true, in_domain = false, here = false, joined = false, kept = false;
  std::uint64_t published = 0, delivered = 0, duplicates = 0, repaired = 0, unauthorised = 0, invalid = 0;
  std::uint64_t pending = 0, lost = 0, unconfirmed = 0;
  std::optional<topic_log_size> archive = {};
  std::vector<log_replica_entry> keepers = {};
  bool is_brief = false; ///< the message has only `topic`

  void fields(field_list& f) {
    f("topic", topic);
    if (is_brief) return;
    f("name", name);
    f("wanted_name", wanted_name,
      "appears only if [another topic has the name](topics.md#which-topic-gets-a-name) that this one asks for");
    f("domain", domain);
    f("version", version);
    f("tags", tags);
    f("publishers", publishers, "empty if all may publish that the domain permits");
    f("creator", creator, "the member that vouches for the topic").or_null();
    f("listed", listed, "true if its name and tags count");
    f("in_domain", in_domain);
    f("why", why, "why this node has no topics of that domain").or_null();
    f("here", here, "true if this node takes part");
    f("joined", joined, "true if this node gets all that is published from now on");
    f("kept", kept);
    f("nodes", nodes, "the other nodes that take part");
    f("dissemination", dissemination);
    f("neighbours", neighbours);
    f("eager", eager);
    f("published", published);
    f("delivered", delivered);
    f("duplicates", duplicates);
    f("repaired", repaired);
    f("unauthorised", unauthorised);
    f("invalid", invalid);
    f("pending", pending);
    f("lost", lost);
    f("forked", forked, "the publishers that have forked");
    f("archive", archive, "this node's log of the topic").or_null();
    f("keepers", keepers, "the log replicas, which store the topic's events on disk");
    f("awaited", awaited,
      "the log replicas that [do not answer](topics.md#absent-replicas), and may have events that this node lacks");
    f("unconfirmed", unconfirmed,
      "counts this node's events that are [not yet on the disk of any log replica](topics.md#logs)");
  }
};

/// Says that a request topic_… has done what its name says.
struct topic_done {
  identity topic = {};
  std::string done = {};

  void fields(field_list& f) {
    f("topic", topic);
    f("done", done, "the request's name without its first word");
  }
};

struct topic_create_request {
  static constexpr request_info info{
      "topic_create", audience::scripts,
      "Creates a topic. If two members of a domain each create a topic with the same name, they get the same topic."};
  std::string domain = {}, name = {};
  bool renews = false;

  void fields(field_list& f) {
    f("domain", domain).required();
    f("name", name).required();
    f("renews", renews,
      "only [keeps the node from forgetting the topic](topics.md#many-topics), undoes no removal, and returns only "
      "`topic`");
  }

  using reply = topic_entry;
};

struct topic_add_request {
  static constexpr request_info info{"topic_add", audience::scripts, "Adds a topic that has a key of its own."};
  bytes advert = {};

  void fields(field_list& f) { f("advert", advert, "the topic's signed description").required(); }

  using reply = topic_entry;
};

struct topic_list_request {
  static constexpr request_info info{"topic_list", audience::programs,
                                     "Lists the topics that the node knows, like `hanse topic list`."};
  std::string after = {};

  void fields(field_list& f) { f("after", after, "the `continue_after` of the previous page"); }

  struct reply {
    std::vector<topic_entry> topics = {};
    std::optional<std::string> continue_after = {};

    void fields(field_list& f) {
      f("topics", topics);
      f("continue_after", continue_after, "appears if further topics follow");
    }
  };
};

struct topic_show_request {
  static constexpr request_info info{"topic_show", audience::scripts, "Describes a topic, like `hanse topic show`."};
  std::string topic = {};

  void fields(field_list& f) { f("topic", topic).required(); }

  using reply = topic_entry;
};

struct topic_remove_request {
  static constexpr request_info info{
      "topic_remove", audience::scripts,
      "Removes a topic at all members. The node needs the permission `expel` in the topic's domain."};
  std::string topic = {};
  bool force = false;
  std::optional<bytes> removal = {};

  void fields(field_list& f) {
    f("topic", topic).required();
    f("force", force, "needed if the topic has a log replica");
    f("removal", removal, "signed by the domain's owner or the topic's key; all members then erase the events");
  }

  using reply = topic_done;
};

struct topic_keep_request {
  static constexpr request_info info{"topic_keep", audience::scripts,
                                     "Makes this node start or stop being a log replica of a topic."};
  std::string topic = {};
  bool wanted = false, force = false;
  std::optional<retention_limit> age_ms = {}, size_bytes = {};

  void fields(field_list& f) {
    f("topic", topic).required();
    f("wanted", wanted, "true makes this node store the topic's events");
    f("age_ms", age_ms, "how long to store events, or `\"unlimited\"`; if left out, the present limit stays")
        .range(1, topic_retention::unlimited);
    f("bytes", size_bytes,
      "how many bytes of events to store, or `\"unlimited\"`; if left out, the present limit stays")
        .range(1, topic_retention::unlimited);
    f("force", force, "needed to end the last replica, because that [drops the old events](topics.md#erasing)");
  }

  using reply = topic_done;
};

// --- publishing ---

struct topic_published : topic_done {
  std::optional<std::uint64_t> published = {};

  void fields(field_list& f) {
    topic_done::fields(f);
    f("published", published, "how many events of the batch were published");
  }
};

/// Comes before the error `truncated` of a batch.
struct batch_progress {
  std::uint64_t published = 0;

  void fields(field_list& f) { f("published", published, "if an event is refused, how many were published before it"); }
};

struct topic_publish_request {
  static constexpr request_info info{"topic_publish", audience::scripts,
                                     "Publishes `body`, `msgpack` or `batch`. The answer comes when the events are [in "
                                     "the node's log](topics.md#when-an-event-is-confirmed)."};
  std::string topic = {}, from = {};
  std::optional<nlohmann::json> body = {};
  std::optional<bytes> msgpack = {};
  std::optional<std::vector<bytes>> batch = {};
  bool unreliable = false;

  void fields(field_list& f) {
    f("topic", topic).required();
    f("from", from, "a local engine that publishes; by default the node itself");
    f("body", body, "one event, as a list in [plain JSON](values.md#plain-json)");
    f("msgpack", msgpack, "one event in MessagePack");
    f("batch", batch, "[several events](control.md#batches) in MessagePack");
    f("unreliable", unreliable, "not with `batch`");
  }

  using reply = topic_published;
  using progress = batch_progress;
};

/// It gives a program no new right, because any engine of the program can publish in the same way by a call.
struct topic_publish_batch_request {
  static constexpr request_info info{"topic_publish_batch", audience::programs,
                                     "Publishes a [batch](control.md#batches) of events. The effect is the same as if "
                                     "the program's engine had sent each event to the topic."};
  std::string topic = {};
  std::vector<bytes> batch = {};

  void fields(field_list& f) {
    f("topic", topic).required();
    f("batch", batch, "the events in MessagePack").required();
  }

  using reply = topic_published;
  using progress = batch_progress;
};

// --- subscribing ---

struct topic_subscribe_request {
  static constexpr request_info info{"topic_subscribe", audience::programs,
                                     "Subscribes to one `topic`, or to all topics of a `domain` that have a `tag`."};
  std::string topic = {}, cursor = {}, domain = {}, tag = {};
  std::uint32_t history = 0;
  bool notices = false, wait_for_replicas = true;
  std::uint64_t began_ms = 0, keeper_timeout_ms = 0;

  void fields(field_list& f) {
    f("topic", topic);
    f("cursor", cursor, "where to continue in `topic`");
    f("domain", domain);
    f("tag", tag);
    f("history", history, "how many earlier events to get; 1,000,000 means all").range(0, topic_history_max);
    f("notices", notices, "adds [notices](control.md#cursors-and-gaps) to the events");
    f("began_ms", began_ms, "[resumes](control.md#cursors-and-gaps) a subscription that has no cursor yet")
        .range(0, wire_number_max);
    f("keeper_timeout_ms", keeper_timeout_ms, "see [absent replicas](topics.md#absent-replicas)")
        .range(0, wire_number_max);
    f("wait_for_replicas", wait_for_replicas, "see [absent replicas](topics.md#absent-replicas)");
  }

  struct reply {
    std::uint64_t subscription = 0, began_ms = 0;
    std::optional<identity> topic = {}, domain = {};
    std::optional<std::string> tag = {};

    void fields(field_list& f) {
      f("subscription", subscription);
      f("began_ms", began_ms);
      f("topic", topic);
      f("domain", domain);
      f("tag", tag);
    }
  };
};

struct topic_joined_request {
  static constexpr request_info info{
      "topic_joined", audience::programs,
      "Waits until this node has joined a topic. From then on, the node's subscribers get every new event."};
  std::string topic = {};
  std::uint32_t wait_ms = 0;

  void fields(field_list& f) {
    f("topic", topic).required();
    f("wait_ms", wait_ms).range(0, topic_wait_max_ms);
  }

  struct reply {
    bool joined = false;

    void fields(field_list& f) { f("joined", joined, "false if the time has run out"); }
  };
};

/// Events of one publisher and epoch that a subscriber will never get.
struct gap_entry {
  std::string publisher = {}, reason = {};
  std::uint64_t epoch = 0, first = 0, last = 0;

  void fields(field_list& f) {
    f("publisher", publisher);
    f("epoch", epoch);
    f("first", first);
    f("last", last);
    f("reason", reason);
  }
};

/// An event, a start notice or a gap notice. Identities stay text, because converting each of them is slow.
struct subscription_item {
  std::string topic = {};
  std::optional<std::string> publisher = {}, start = {};
  std::optional<std::uint64_t> epoch = {}, seq = {}, published_ms = {};
  std::optional<bool> causal = {}, kept = {}, missed = {};
  std::optional<nlohmann::json> body = {};
  std::optional<bytes> msgpack = {};
  std::optional<std::vector<bytes>> following = {};
  std::optional<gap_entry> gap = {};
  std::optional<sender_origin> origin = {};

  void fields(field_list& f) {
    f("topic", topic);
    f("publisher", publisher);
    f("epoch", epoch);
    f("seq", seq);
    f("published_ms", published_ms);
    f("causal", causal, "true if the event was published reliably");
    f("body", body);
    f("msgpack", msgpack);
    f("following", following, "with `runs`: the bodies of the events `seq` + 1, `seq` + 2 and so on");
    f("start", start, "makes the item a [start notice](control.md#cursors-and-gaps)");
    f("gap", gap, "makes the item a [gap notice](control.md#cursors-and-gaps)");
    f("kept", kept, "of a gap");
    f("missed", missed, "of a gap");
    f("origin", origin,
      "with `origins`: [the publisher's node](clients.md#the-origin-of-a-call), unless it is that of the event before "
      "in this result");
  }
};

struct topic_events_request {
  static constexpr request_info info{"topic_events", audience::programs, "Fetches the next events of a subscription."};
  std::uint64_t subscription = 1;
  std::uint32_t count = 256, wait_ms = 0;
  bool msgpack = false, runs = false, origins = false;

  void fields(field_list& f) {
    f("subscription", subscription).range(1, subscription_number_max);
    f("count", count).range(1, events_at_once_max);
    f("wait_ms", wait_ms, "how long to wait for the first event").range(0, topic_wait_max_ms);
    f("msgpack", msgpack, "gives each event the field `msgpack` in place of `body`");
    f("runs", runs, "with `msgpack`: makes one item of consecutive events that differ only in `seq` and their body");
    f("origins", origins, "adds the field `origin` to events");
  }

  struct reply {
    std::vector<subscription_item> events = {};
    std::uint64_t missed = 0;

    void fields(field_list& f) {
      f("events", events);
      f("missed", missed, "counts the events that the subscriber has missed");
    }
  };
};

struct topic_unsubscribe_request {
  static constexpr request_info info{"topic_unsubscribe", audience::programs, "Ends a subscription."};
  std::uint64_t subscription = 1;

  void fields(field_list& f) { f("subscription", subscription).range(1, subscription_number_max); }

  struct reply {
    std::string done = "unsubscribe";

    void fields(field_list& f) { f("done", done); }
  };
};

using topic_requests =
    request_list<topic_create_request, topic_add_request, topic_list_request, topic_show_request, topic_remove_request,
                 topic_keep_request, topic_publish_request, topic_publish_batch_request, topic_subscribe_request,
                 topic_joined_request, topic_events_request, topic_unsubscribe_request>;

} // namespace hanse::app
