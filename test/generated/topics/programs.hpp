// The actors that publish and subscribe, as a user would write them. They tell the fleet what they see.
#pragma once

#include "generated/topics/fleet.hpp"

namespace generated_topics {

using news_actor = caf::typed_actor<caf::result<void>(std::uint64_t number, std::string text)>;
using clerk_actor = caf::typed_actor<caf::result<void>(std::uint64_t number, std::string text),
                                     caf::result<void>(std::uint64_t size, bool wants_answer, bool is_undone)>;
using async_news = hanse::async_topic<news_actor>;

} // namespace generated_topics

HANSE_PROTOCOL(generated_topics::news_actor, "news/1.0")
HANSE_PROTOCOL(generated_topics::clerk_actor, "clerk/1.0")

namespace generated_topics {

inline std::string topic_name(std::size_t topic) {
  return "news-" + std::to_string(topic);
}

inline async_news news_of(const site& at, std::size_t topic, caf::local_actor* self) {
  return at.domain->async(self).topic<news_actor>(topic_name(topic));
}

inline std::string text_of(const story& past, std::uint64_t number) {
  return label("event", number) + std::string(past.events.at(number).size, '.');
}

/// Publishes an event outside of a turn, and notes the outcome. Returns its number.
inline std::uint64_t publish_plainly(fleet& f, site& at, caf::local_actor* self, event wanted) {
  const auto news = news_of(at, wanted.topic, self);
  const auto number = f.begin(at, std::move(wanted));
  const auto confirmed = [&f, &at, number] {
    f.past.events[number].result = outcome::confirmed;
    f.hear(at, number);
  };
  const auto failed = [&f, number](const hanse::error& why) {
    f.w.note(label("event", number) + " fails: " + to_string(why));
    if (why.code == hanse::errc::queue_full) f.past.events[number].result = outcome::refused;
  };
  news.publish(number, text_of(f.past, number)).then(confirmed, failed);
  return number;
}

/// One subscription of a reader. An item counts when the cursor after it has come, because a user stores both together.
class listener {
public:
  listener(news_actor::pointer self, fleet* f, site* at, reader* r)
      : self_(self), fleet_(*f), site_(*at), reader_(*r), session_(r->session) {}

  news_actor::behavior_type make_behavior() {
    subscribe();
    return {[this](std::uint64_t number, const std::string& text) {
      if (!is_current()) return;
      is_intact_ = is_intact_ && text == text_of(fleet_.past, number);
      if (!is_intact_) return; // the checker misses the event
      fleet_.hear(site_, number);
      unstored_.push_back({number});
      if (reader_.has_answers && fleet_.past.events[number].wants_answer)
        publish_plainly(fleet_, site_, self_, {.topic = reader_.got.topic});
    }};
  }

private:
  bool is_current() const { return session_ == reader_.session; }

  void subscribe() {
    if (!is_current()) return;
    hanse::subscribe_options options{.history = reader_.got.history};
    options.cursor = reader_.cursor;
    options.wait_for_replicas = reader_.got.insists;
    options.on_lost = [this](const hanse::topic_gap& gap) {
      unstored_.push_back({0, gap, fleet_.w.wall_ms(), fleet_.unheard_keepers(site_)});
    };
    options.on_cursor = [this](const hanse::topic_cursor& cursor) { store(cursor); };
    const auto subscribed = [this](const hanse::subscription& made) {
      if (!is_current()) return made.cancel();
      reader_.stop = [made] { made.cancel(); };
      reader_.got.first_new = std::min<std::uint64_t>(reader_.got.first_new, fleet_.past.events.size());
    };
    const auto try_again = [this](const hanse::error& why) {
      fleet_.w.note(reader_.got.name + " cannot subscribe: " + to_string(why));
      self_->run_delayed(std::chrono::seconds{1}, [this] { subscribe(); });
    };
    news_of(site_, reader_.got.topic, self_).subscribe(news_actor{self_}, options).then(subscribed, try_again);
  }

  void store(const hanse::topic_cursor& cursor) {
    if (!is_current()) return;
    if (reader_.cursor && unstored_.size() == 1 && !unstored_.front().gap) note_place(cursor);
    for (const auto& x : std::exchange(unstored_, {})) reader_.got.items.push_back(x);
    reader_.cursor = cursor;
  }

  /// The place of an event is the mark that has moved.
  void note_place(const hanse::topic_cursor& cursor) {
    auto& e = fleet_.past.events[unstored_.front().number];
    const auto& before = reader_.cursor->marks;
    std::vector<hanse::chain_mark> moved;
    for (const auto& [chain, seq] : cursor.marks)
      if (chain.publisher == e.publisher && (!before.contains(chain) || before.at(chain) != seq))
        moved.push_back({chain, seq});
    if (moved.size() == 1) e.places.insert(moved.front());
  }

  news_actor::pointer self_;
  fleet& fleet_;
  site& site_;
  reader& reader_;
  const std::uint64_t session_;
  std::vector<item> unstored_;
  bool is_intact_ = true;
};

/// A durable engine that reads the first topic, answers there, and publishes on order. Each turn stores a label for
/// what it has done, so the disk shows which turns have committed.
class clerk {
public:
  clerk(clerk_actor::pointer self, hanse::durable_context context, fleet* f, site* at)
      : self_(self), context_(std::move(context)), fleet_(*f), site_(*at) {}

  clerk_actor::behavior_type make_behavior() {
    subscribe();
    return {[this](std::uint64_t number, const std::string&) {
              fleet_.hear(site_, number);
              take({number});
              if (fleet_.past.events[number].wants_answer) say({});
            },
            [this](std::uint64_t size, bool wants_answer, bool is_undone) {
              say({.size = size, .wants_answer = wants_answer});
              if (is_undone) throw std::runtime_error{"the turn is undone"};
            }};
  }

private:
  void subscribe() {
    hanse::subscribe_options options{.history = *site_.clerk};
    options.on_lost = [this](const hanse::topic_gap& gap) {
      take({0, gap, fleet_.w.wall_ms(), fleet_.unheard_keepers(site_)});
    };
    const auto subscribed = [this](const hanse::subscription&) {
      if (!context_.store().get<std::string>("began"))
        context_.store().put("began", label("began", fleet_.past.events.size()));
    };
    news_of(site_, 0, self_).subscribe(caf::actor_cast<news_actor>(self_), options).then(subscribed);
  }

  void take(const item& x) {
    book("took", fleet_.clerk_items.size());
    fleet_.clerk_items.push_back(x);
  }

  void say(event wanted) {
    wanted.after = site_.turns;
    wanted.result = outcome::refused; // until the disk shows the turn
    const auto number = fleet_.begin(site_, std::move(wanted));
    site_.turns.insert(number);
    book("said", number);
    news_of(site_, 0, self_).publish(number, text_of(fleet_.past, number));
  }

  void book(const std::string& kind, std::uint64_t number) {
    context_.store().put(kind + std::to_string(number), label(kind, number));
  }

  clerk_actor::pointer self_;
  hanse::durable_context context_;
  fleet& fleet_;
  site& site_;
};

} // namespace generated_topics
