// The requests about the values that all members of a domain see.
#pragma once

#include "hanse/control/requests/request.hpp"
#include "hanse/protocols/wire/codec.hpp"

namespace hanse::app {

/// Says that a request domain_… has done what its name says.
struct domain_done {
  identity domain = {};
  std::string done = {};

  void fields(field_list& f) {
    f("domain", domain);
    f("done", done, "the request's name without its first word");
  }
};

inline constexpr std::uint32_t value_wait_max_ms = 5000; ///< longer: a node that stops waits longer for its requests
inline constexpr std::size_t changes_at_once_max = 4096; ///< in one request

/// A key and its value. JSON carries only UTF-8 as text, so other values are bytes.
struct keyed_value {
  std::string key = {};
  std::optional<std::string> value = {};
  std::optional<bytes> hex = {};

  /// Without `data`, the key is erased.
  static keyed_value of(std::string key, std::optional<std::string> data) {
    if (data && !is_utf8(*data)) return {std::move(key), {}, to_bytes(as_byte_view(*data))};
    return {std::move(key), std::move(data)};
  }

  std::optional<std::string> data() const { return hex ? std::optional{std::string{as_text(*hex)}} : value; }

  void fields(field_list& f) {
    f("key", key).required();
    f("value", value, "the value as text; null if the key is erased").is_null_if_absent = !hex;
    f("hex", hex, "the value as bytes, in place of `value`");
  }
};

struct domain_set_request {
  static constexpr request_info info{"domain_set", audience::scripts,
                                     "Sets a value. The node answers as soon as the value is on its disk."};
  std::string domain = {};
  keyed_value entry = {};

  void fields(field_list& f) {
    f("domain", domain).required();
    f("key", entry.key).required();
    f("value", entry.value, "the value as text");
    f("hex", entry.hex, "the value as bytes, in place of `value`");
  }

  using reply = domain_done;
};

struct domain_put_request : domain_set_request {
  static constexpr request_info info{"domain_put", audience::scripts, "Does the same as `domain_set`."};
};

struct domain_erase_request {
  static constexpr request_info info{"domain_erase", audience::scripts, "Removes a value."};
  std::string domain = {}, key = {};

  void fields(field_list& f) {
    f("domain", domain).required();
    f("key", key).required();
  }

  using reply = domain_done;
};

struct domain_update_request {
  static constexpr request_info info{
      "domain_update", audience::scripts,
      "Sets and erases many values, in the given order. The node answers when all changes are on its disk. The request "
      "is not a transaction, so if it fails, some of the changes may still have been written."};
  std::string domain = {};
  std::vector<keyed_value> changes = {};

  void fields(field_list& f) {
    f("domain", domain).required();
    f("changes", changes, "at most 4096").required();
  }

  using reply = domain_done;
};

struct domain_get_request {
  static constexpr request_info info{"domain_get", audience::programs,
                                     "Returns a value: in `value` if it is valid UTF-8, and otherwise in `hex`."};
  std::string domain = {}, key = {};

  void fields(field_list& f) {
    f("domain", domain).required();
    f("key", key).required();
  }

  struct reply {
    identity domain = {};
    keyed_value entry = {};

    void fields(field_list& f) {
      f("domain", domain);
      entry.fields(f);
    }
  };
};

struct domain_keys_request {
  static constexpr request_info info{"domain_keys", audience::programs, "Lists the keys of a domain's values."};
  std::string domain = {}, prefix = {}, after = {};
  std::uint32_t count = 1024;

  void fields(field_list& f) {
    f("domain", domain).required();
    f("prefix", prefix);
    f("after", after, "the key after which the list starts");
    f("count", count).range(1, 1024);
  }

  struct reply {
    identity domain = {};
    std::vector<std::string> keys = {};
    bool more = false;

    void fields(field_list& f) {
      f("domain", domain);
      f("keys", keys, "in ascending order");
      f("more", more, "true if further keys follow");
    }
  };
};

struct domain_watch_request {
  static constexpr request_info info{"domain_watch", audience::programs,
                                     "Lists the values that have changed. If the node has restarted since the previous "
                                     "request, it fails with `stale`."};
  std::string domain = {}, prefix = {}, since = {};
  std::uint32_t wait_ms = 0;

  void fields(field_list& f) {
    f("domain", domain).required();
    f("prefix", prefix);
    f("since", since, "the `next` of the previous result; without it, all current values count as changed");
    f("wait_ms", wait_ms, "how long to wait for a change").range(0, value_wait_max_ms);
  }

  struct reply {
    identity domain = {};
    std::vector<keyed_value> changes = {};
    std::string next = {};

    void fields(field_list& f) {
      f("domain", domain);
      f("changes", changes);
      f("next", next);
    }
  };
};

using value_requests = request_list<domain_set_request, domain_put_request, domain_erase_request, domain_update_request,
                                    domain_get_request, domain_keys_request, domain_watch_request>;

} // namespace hanse::app
