// The requests that create, join, show and administer domains. values.hpp has those about their values.
#pragma once

#include "hanse/control/requests/values.hpp"

namespace hanse::app {

struct reported_error {
  std::string code = {}, detail = {};

  void fields(field_list& f) {
    f("code", code);
    f("detail", detail);
  }
};

struct checkpoint_summary {
  std::uint64_t version = 0;
  bool archived = false;
  std::uint64_t covered = 0, dropped = 0, archives_named = 0, archives_taken = 0, archives_failed = 0;

  void fields(field_list& f) {
    f("version", version, "0 if the domain has no checkpoint");
    f("archived", archived);
    f("covered", covered);
    f("dropped", dropped);
    f("archives_named", archives_named);
    f("archives_taken", archives_taken);
    f("archives_failed", archives_failed);
  }
};

struct protocol_summary {
  std::string protocol = {};
  std::map<std::string, std::string> parameters = {};

  void fields(field_list& f) {
    f("protocol", protocol);
    f("parameters", parameters);
  }
};

struct refused_join {
  identity introducer = {};
  std::optional<std::string> why = {};

  void fields(field_list& f) {
    f("introducer", introducer);
    f("why", why).or_null();
  }
};

struct join_summary {
  std::optional<identity> asks = {};
  std::uint64_t round = 0, again_at = 0;
  std::vector<refused_join> tries = {};

  void fields(field_list& f) {
    f("asks", asks, "null during a pause").or_null();
    f("round", round);
    f("again_at", again_at);
    f("tries", tries);
  }
};

/// What a node knows about a domain and its own role there.
struct domain_overview {
  identity domain = {}, origin = {};
  std::string name = {}, role = {}, instance = {}, auth = {}, lacks = {};
  std::uint64_t version = 0, members = 0, blocks = 0, pending = 0, early_values = 0, founded_ms = 0;
  bool introduces = false, may_write = false, awaits_history = false, started_late = false;
  std::vector<identity> introducers = {}, forked = {}, predecessors = {};
  std::optional<identity> heir = {};
  std::optional<std::uint32_t> level = {};
  std::optional<std::string> state = {}, ticket = {};
  std::optional<reported_error> why = {};
  std::optional<join_summary> join = {};
  checkpoint_summary checkpoint = {};
  std::map<std::string, protocol_summary> protocols = {};

  void fields(field_list& f) {
    f("domain", domain);
    f("origin", origin, "the first of its predecessors, or the domain itself");
    f("name", name);
    f("role", role);
    f("instance", instance);
    f("auth", auth);
    f("lacks", lacks);
    f("version", version);
    f("members", members);
    f("blocks", blocks);
    f("pending", pending);
    f("early_values", early_values);
    f("founded_ms", founded_ms);
    f("introduces", introduces);
    f("may_write", may_write);
    f("awaits_history", awaits_history);
    f("started_late", started_late);
    f("introducers", introducers);
    f("forked", forked);
    f("predecessors", predecessors);
    f("heir", heir).or_null();
    f("level", level).or_null();
    f("state", state, "equal at two members that have the same view").or_null();
    f("ticket", ticket, "only if the request is about this domain alone");
    f("why", why).or_null();
    f("join", join).or_null();
    f("checkpoint", checkpoint);
    f("protocols", protocols);
  }
};

struct domain_status_request {
  static constexpr request_info info{"domain_status", audience::programs, "Reports what `hanse domain status` shows."};
  std::string domain = {};

  void fields(field_list& f) { f("domain", domain, "by default, all"); }

  struct reply {
    std::vector<domain_overview> domains = {};

    void fields(field_list& f) { f("domains", domains); }
  };
};

struct listed_member {
  identity id = {};
  std::string name = {};
  std::uint32_t level = 0;
  std::uint64_t since_ms = 0;
  std::optional<std::uint64_t> last_seen_ms = {};
  bool online = false, forked = false;

  void fields(field_list& f) {
    f("identity", id);
    f("name", name);
    f("level", level);
    f("since_ms", since_ms);
    f("last_seen_ms", last_seen_ms).or_null();
    f("online", online);
    f("forked", forked);
  }
};

struct domain_members_request {
  static constexpr request_info info{"domain_members", audience::programs,
                                     "Reports what `hanse domain members` shows."};
  std::string domain = {};

  void fields(field_list& f) { f("domain", domain).required(); }

  struct reply {
    identity domain = {};
    std::uint64_t now_ms = 0;
    std::vector<listed_member> members = {};

    void fields(field_list& f) {
      f("domain", domain);
      f("now_ms", now_ms);
      f("members", members);
    }
  };
};

struct domain_create_request {
  static constexpr request_info info{
      "domain_create", audience::scripts,
      "Creates a domain that the node owns. Repeating the request with the same name returns the same "
      "domain. The result's `ticket` is a secret [invitation](domains.md#invitations) if the node has "
      "generated the key."};
  std::string name = {}, psk = {};
  bool open = false;
  std::uint32_t remove_silent_s = 0;

  void fields(field_list& f) {
    f("name", name).required();
    f("psk", psk, "a pre-shared key");
    f("open", open, "makes the domain [open](domains.md#private-and-open-domains)");
    f("remove_silent_s", remove_silent_s, "when [silent members](domains.md#silent-members) are removed");
  }

  using reply = domain_overview;
};

struct domain_invite_request {
  static constexpr request_info info{
      "domain_invite", audience::scripts,
      "Returns an invitation with which another node can join the domain. This node must be a member."};
  std::string domain = {};

  void fields(field_list& f) { f("domain", domain).required(); }

  struct reply {
    identity domain = {};
    std::optional<std::string> invitation = {};
    std::string ticket = {};

    void fields(field_list& f) {
      f("domain", domain);
      f("invitation", invitation, "null if the node lacks the key").or_null();
      f("ticket", ticket, "the same ticket that `domain_create` returns");
    }
  };
};

struct domain_join_request {
  static constexpr request_info info{"domain_join", audience::scripts,
                                     "Joins a domain, and answers as soon as the node has become a member."};
  std::string ticket = {}, psk = {}, instance = {};
  std::uint32_t timeout_ms = 20'000;

  void fields(field_list& f) {
    f("ticket", ticket, "or an invitation").required();
    f("psk", psk);
    f("instance", instance);
    f("timeout_ms", timeout_ms).range(1, 3'600'000);
  }

  using reply = domain_overview;
};

struct advert_with_keys {
  std::string advert = {};
  std::filesystem::path key_file = {}, default_key_file = {};

  void fields(field_list& f) {
    f("advert", advert, "a ticket or an invitation").required();
    f("key_file", key_file);
    f("default_key_file", default_key_file, "for a node that has no key");
  }
};

struct domain_enter_request : advert_with_keys {
  static constexpr request_info info{"domain_enter", audience::hanse,
                                     "Begins to join a domain. The `role` in the result may still be `joining`."};
  std::string instance = {};

  void fields(field_list& f) {
    advert_with_keys::fields(f);
    f("instance", instance);
  }

  using reply = domain_overview;
};

struct domain_publish_request : advert_with_keys {
  static constexpr request_info info{"domain_publish", audience::hanse,
                                     "Publishes a domain's advert, or founds the domain at an introducer."};

  using reply = domain_overview;
};

struct named_introducer {
  identity id = {};
  std::string name = {};

  void fields(field_list& f) {
    f("identity", id);
    f("name", name);
  }
};

struct rotated_domain {
  identity domain = {};
  std::string name = {};
  bool has_new_key = false;
  std::vector<named_introducer> needed_by = {};
  bool passes_on = false;

  void fields(field_list& f) {
    f("domain", domain);
    f("name", name);
    f("has_new_key", has_new_key);
    f("needed_by", needed_by, "the introducers that need the new key");
    f("passes_on", passes_on, "true if the node sends it to them");
  }
};

struct domain_rotated_request {
  static constexpr request_info info{
      "domain_rotated", audience::hanse,
      "Lists the domains that use one of the keys in a file that has just been rotated."};
  std::filesystem::path key_file = {};

  void fields(field_list& f) { f("key_file", key_file).required(); }

  struct reply {
    std::vector<rotated_domain> domains = {};

    void fields(field_list& f) { f("domains", domains); }
  };
};

struct lace_creator {
  identity id = {};
  std::string name = {};
  std::optional<std::uint32_t> level = {};
  bool forked = false;

  void fields(field_list& f) {
    f("identity", id);
    f("name", name);
    f("level", level, "null for a former member").or_null();
    f("forked", forked);
  }
};

struct lace_entry {
  std::string id = {}, kind = {}, text = {};
  std::uint32_t creator = 0, height = 0;
  std::uint64_t seq = 0;
  std::vector<std::uint32_t> preds = {};
  bool is_fork = false;

  void fields(field_list& f) {
    f("id", id, "the first digits of its hash");
    f("kind", kind);
    f("text", text);
    f("creator", creator, "an index in `creators`");
    f("height", height);
    f("seq", seq);
    f("preds", preds, "indices in `blocks`");
    f("is_fork", is_fork);
  }
};

struct domain_graph_request {
  static constexpr request_info info{"domain_graph", audience::hanse,
                                     "Returns the newest blocks of a domain's blocklace."};
  std::string domain = {};
  std::uint32_t blocks = 500;

  void fields(field_list& f) {
    f("domain", domain).required();
    f("blocks", blocks).range(1, 2000);
  }

  struct reply {
    identity domain = {};
    std::string name = {};
    std::vector<lace_creator> creators = {};
    std::vector<lace_entry> blocks = {};
    std::vector<listed_member> members = {};
    std::uint64_t left_out = 0;

    void fields(field_list& f) {
      f("domain", domain);
      f("name", name);
      f("creators", creators);
      f("blocks", blocks);
      f("members", members);
      f("left_out", left_out);
    }
  };
};

struct domain_find_request {
  static constexpr request_info info{"domain_find", audience::hanse, "Asks other nodes for a domain's advert."};
  std::string domain = {};

  void fields(field_list& f) { f("domain", domain).required(); }

  struct reply {
    identity domain = {};
    std::string name = {}, ticket = {};
    std::uint64_t version = 0;

    void fields(field_list& f) {
      f("domain", domain);
      f("name", name);
      f("ticket", ticket);
      f("version", version);
    }
  };
};

struct domain_leave_request {
  static constexpr request_info info{"domain_leave", audience::hanse, "Leaves a domain."};
  std::string domain = {};
  bool force = false;

  void fields(field_list& f) {
    f("domain", domain).required();
    f("force", force, "even if other members can get some events or files only from this node");
  }

  struct reply : domain_done {
    std::optional<std::vector<std::string>> left_behind = {};

    void fields(field_list& f) {
      domain_done::fields(f);
      f("left_behind", left_behind, "the events and files that only this node has");
    }
  };
};

struct domain_assume_current_request {
  static constexpr request_info info{"domain_assume_current", audience::hanse,
                                     "Declares that the node's data is complete."};
  std::string domain = {};

  void fields(field_list& f) { f("domain", domain).required(); }

  using reply = domain_done;
};

struct domain_promote_request {
  static constexpr request_info info{"domain_promote", audience::hanse, "Changes a member's level, or admits a node."};
  std::string domain = {}, member = {};
  std::uint32_t level = 10;

  void fields(field_list& f) {
    f("domain", domain).required();
    f("member", member).required();
    f("level", level).range(1, 254);
  }

  using reply = domain_done;
};

struct member_to_remove {
  std::string domain = {}, member = {};
  bool preview = false, keep_added = false;

  void fields(field_list& f) {
    f("domain", domain).required();
    f("member", member).required();
    f("preview", preview, "changes nothing");
    f("keep_added", keep_added, "by default, the node also forgets a member that it has added");
  }
};

struct last_copy {
  identity topic = {};
  std::string name = {}, says = {};

  void fields(field_list& f) {
    f("topic", topic);
    f("name", name);
    f("says", says);
  }
};

struct removed_member {
  identity domain = {}, member = {};
  std::optional<std::string> done = {};
  std::vector<last_copy> last_copies = {};
  std::uint64_t replica_bytes = 0;
  std::optional<bool> forgotten = {}, rotated = {};
  std::vector<std::string> ended_entries = {};

  void fields(field_list& f) {
    f("domain", domain);
    f("member", member);
    f("done", done, "missing in a preview");
    f("last_copies", last_copies, "the topics whose last log may leave with the member");
    f("replica_bytes", replica_bytes, "what this node holds for the member");
    f("forgotten", forgotten, "true if the node had added the member");
    f("rotated", rotated, "true if the domain's pre-shared key has ended");
    f("ended_entries", ended_entries, "the rules of this node that have listed the member, and no longer admit it");
  }
};

struct domain_expel_request : member_to_remove {
  static constexpr request_info info{"domain_expel", audience::hanse, "Expels a member."};
  bool erase_content = false, force = false;

  void fields(field_list& f) {
    member_to_remove::fields(f);
    f("erase_content", erase_content, "needs `force`");
    f("force", force);
  }

  using reply = removed_member;
};

struct domain_replace_request : member_to_remove {
  static constexpr request_info info{"domain_replace", audience::hanse, "Gives a member's place to another identity."};
  std::string successor = {};

  void fields(field_list& f) {
    member_to_remove::fields(f);
    f("successor", successor, "an identity").required();
  }

  using reply = removed_member;
};

struct domain_export_request {
  static constexpr request_info info{"domain_export", audience::hanse,
                                     "Writes a domain's changes to a sync file on the node's machine."};
  std::string domain = {};
  std::filesystem::path file = {}, answers = {};
  std::vector<std::string> contents = {};

  void fields(field_list& f) {
    f("domain", domain).required();
    f("file", file).required();
    f("answers", answers, "the other site's last file");
    f("contents", contents, "the capabilities of files and directories to include");
  }

  struct reply {
    std::uint64_t size_bytes = 0, readers = 0;
    std::vector<std::string> topics_left_out = {};

    void fields(field_list& f) {
      f("size_bytes", size_bytes);
      f("readers", readers);
      f("topics_left_out", topics_left_out);
    }
  };
};

struct domain_import_request {
  static constexpr request_info info{
      "domain_import", audience::hanse,
      "Reads a sync file. It fails with `truncated` if the node has left out a part of the file."};
  std::filesystem::path file = {};

  void fields(field_list& f) { f("file", file).required(); }

  struct reply {
    identity domain = {}, writer = {};
    std::uint64_t changes = 0, events = 0, blocks = 0;
    std::vector<std::string> problems = {};

    void fields(field_list& f) {
      f("domain", domain);
      f("writer", writer);
      f("changes", changes);
      f("events", events);
      f("blocks", blocks);
      f("problems", problems, "empty");
    }
  };
};

struct domain_upgrade_request {
  static constexpr request_info info{"domain_upgrade", audience::hanse,
                                     "Returns the domain's ticket, from which its owner moves it to `blocklace/2`."};
  std::string domain = {};
  bool sign = false;

  void fields(field_list& f) {
    f("domain", domain).required();
    f("sign", sign, "the node owns the domain, and upgrades it itself");
  }

  struct reply {
    identity domain = {};
    std::string ticket = {};

    void fields(field_list& f) {
      f("domain", domain);
      f("ticket", ticket);
    }
  };
};

struct domain_checkpoint_request {
  static constexpr request_info info{
      "domain_checkpoint", audience::hanse,
      "Without `request`, returns what the owner should sign. With it, writes the checkpoint, or fails with"
      " `stale` if the owner must ask again."};
  std::string domain = {};
  bytes request = {}, signature = {};
  bool sign = false;
  std::uint32_t replicas = 3;

  void fields(field_list& f) {
    f("domain", domain).required();
    f("request", request, "from the first answer");
    f("signature", signature, "of the request's statement");
    f("sign", sign, "the node owns the domain, and signs itself");
    f("replicas", replicas).range(0, 64);
  }

  struct reply {
    identity domain = {};
    std::optional<std::uint64_t> version = {}, archive_bytes = {};
    std::optional<bytes> request = {};
    std::optional<std::string> no_archive = {}, done = {};
    std::optional<checkpoint_summary> checkpoint = {};

    void fields(field_list& f) {
      f("domain", domain);
      f("version", version);
      f("archive_bytes", archive_bytes);
      f("request", request);
      f("no_archive", no_archive, "why there is none").or_null();
      f("done", done);
      f("checkpoint", checkpoint);
    }
  };
};

using domain_requests =
    request_list<domain_status_request, domain_members_request, domain_create_request, domain_invite_request,
                 domain_join_request, domain_enter_request, domain_publish_request, domain_rotated_request,
                 domain_graph_request, domain_find_request, domain_leave_request, domain_assume_current_request,
                 domain_promote_request, domain_expel_request, domain_replace_request, domain_export_request,
                 domain_import_request, domain_upgrade_request, domain_checkpoint_request>;

} // namespace hanse::app
