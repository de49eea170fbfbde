// A replicated store of numbers. Each node runs three engines: a mempool, an ordering engine and an executor.
// docs/guide/composing.md explains the three engines.
#pragma once

#include "../ordered.hpp"

#include <hanse/hanse.hpp>

namespace store {

using namespace std::chrono_literals;

// [command]
/// Sets the value of a key, or only reads it. The nonce tells equal commands apart.
struct command {
  std::string key;
  std::optional<std::int64_t> value;
  std::uint64_t nonce = 0;
  HANSE_FIELDS(key, value, nonce)
};

inline std::string id_of(const command& c) {
  return hanse::to_hex(hanse::blake2b_256(*hanse::encode_body(c)).view());
}
// [command]

// [mempool]
class mempool {
public:
  static constexpr auto protocol = "mempool/1.0";
  explicit mempool(hanse::durable_context context) : context_(std::move(context)) {}

  void submit(const command& c) { context_.start(spread(c)); }
  void hold(const command& c) { context_.store().put(id_of(c), c); }
  std::optional<command> find(const std::string& id) { return context_.store().get<command>(id); }

  HANSE_METHODS(submit, hold, find)
  HANSE_FOR_SIBLINGS(submit)
  HANSE_FOR_MEMBERS(hold)

private:
  hanse::task<> spread(command c) {
    if (co_await mempools_.ask<&mempool::hold>(c).within(2s)) ordering_.order(id_of(c)).send();
  }

  hanse::durable_context context_;
  hanse::committee<mempool> mempools_ = context_.committee<mempool>();
  hanse::remote<ordering> ordering_ = context_.sibling<ordering>();
};
// [mempool]

// [executor]
class executor {
public:
  static constexpr auto protocol = "store/1.0";
  explicit executor(hanse::durable_context context) : context_(std::move(context)) { context_.start(execute()); }

  hanse::deferred<std::int64_t> put(const std::string& key, std::int64_t value) { return submit({key, value}); }
  hanse::deferred<std::int64_t> get(const std::string& key) { return submit({key, std::nullopt}); }

  void deliver(const std::string& id) {
    if (store_.get<bool>("ordered/" + id)) return;
    store_.put("ordered/" + id, true);
    store_.put(hanse::numbered_key("queue/", count("delivered")), id);
    store_.put("delivered", count("delivered") + 1);
    std::exchange(news_, {}).set();
  }

  HANSE_METHODS(put, get, deliver)
  HANSE_FOR_SIBLINGS(deliver)

private:
  std::uint64_t count(std::string_view what) const { return store_.get<std::uint64_t>(what, 0); }

  hanse::deferred<std::int64_t> submit(command c) {
    c.nonce = context_.random().next_u64();
    auto answer = clients_[id_of(c)];
    context_.start(insist(c));
    return answer;
  }

  hanse::task<> insist(command c) {
    for (const auto id = id_of(c); clients_.contains(id); co_await hanse::sleep_for(2s)) mempool_.submit(c).send();
  }

  hanse::task<> execute() {
    while (true) {
      while (count("executed") == count("delivered")) static_cast<void>(co_await news_);
      const auto id = *store_.get<std::string>(hanse::numbered_key("queue/", count("executed")));
      const auto is_genuine = [&id](const auto& answer) { return answer.value && id_of(*answer.value) == id; };
      const auto found = co_await mempools_.ask<&mempool::find>(id).from(1).accepting(is_genuine);
      if (found)
        apply(id, *found->front().value);
      else
        co_await hanse::sleep_for(1s);
    }
  }

  void apply(const std::string& id, const command& c) {
    if (c.value) store_.put("value/" + c.key, *c.value);
    store_.put("executed", count("executed") + 1);
    context_.event("executed", {{"position", count("executed")}, {"id", id}});
    if (const auto client = clients_.extract(id)) client.mapped().set(store_.get<std::int64_t>("value/" + c.key, 0));
  }

  hanse::durable_context context_;
  hanse::engine_store store_ = context_.store();
  hanse::remote<mempool> mempool_ = context_.sibling<mempool>();
  hanse::committee<mempool> mempools_ = context_.committee<mempool>();
  std::map<std::string, hanse::deferred<std::int64_t>> clients_;
  hanse::deferred<> news_;
};
// [executor]

} // namespace store
