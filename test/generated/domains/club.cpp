#include "generated/domains/club.hpp"

#include <hanse/actors/node_parts.hpp>
#include <hanse/lab/world/disk.hpp>

#include <algorithm>

namespace generated_domains {

namespace {

constexpr time_ms patience_ms = 400'000; ///< longer than the longest pause between two tries to join

hanse::content_source source_of(hanse::byte_view rest) {
  return [rest](std::span<std::byte> out) mutable -> hanse::expected<std::size_t> {
    const auto size = std::min(out.size(), rest.size());
    std::copy_n(rest.begin(), size, out.begin());
    rest = rest.subspan(size);
    return size;
  };
}

} // namespace

club::club(hanse::test::world& world, std::size_t members, bool asks_for_old_form, bool are_laptops)
    : w(world), has_old_form(asks_for_old_form), are_laptops_(are_laptops) {
  introducer = &start_stranger();
  introducer->level = hanse::level_introducer;
  introducer->is = standing::member;
  config.domain = owner().identity();
  config.name = "club";
  config.auth = hanse::auth_mechanism::none; // until make_private
  config.introducers = {hanse::make_introducer(w[introducer->name].core()->advert)};
  config.permissions.level_max.at(static_cast<std::size_t>(hanse::domain_action::record)) = 100;
  if (has_old_form) config.stack.membership.id.major = 1;
  config.version = 1;
  ticket_ = to_ticket(sign(config, owner()));
  join(*introducer);
  while (everybody.size() < members) add_member();
  await_agreement();
}

people club::members() {
  people all;
  for (auto& p : everybody)
    if (p.is == standing::member) all.push_back(&p);
  return all;
}

// --- nodes ---

person& club::start_stranger() {
  const auto name = "node" + std::to_string(everybody.size());
  hanse::part_options parts;
  parts.blocks.store.quota_bytes = quota_bytes;
  hanse::node_options options;
  options.parts = std::make_shared<hanse::part_options>(parts);
  if (are_laptops_) {
    options.lan = "auto";
    options.advertise = {"mem://yesterday"};
  }
  return everybody.emplace_back(
      person{name, w.start(name, {}, options).id(), hanse::level_default, standing::departed});
}

person& club::add_member() {
  auto& p = start_stranger();
  join(p);
  p.is = standing::member;
  return p;
}

void club::join(const person& p) {
  w.note(p.name + " joins");
  await("a newcomer joins", [&] {
    auto joined = w[p.name].join(ticket_, {.psk = psk_, .timeout_ms = 100'000}); // a call ends after two minutes
    if (joined.code() == hanse::errc::timed_out) return false;
    done(std::move(joined), "a newcomer joins");
    return true;
  });
}

void club::restart(const person& p) {
  if (w.is_up(p.name)) w.crash(p.name);
  w.restart(p.name);
  done(w[p.name].domain(to_string(domain())), "a restarted node is in the domain");
}

void club::take_rotated_key() {
  const auto own = done(at(*introducer).domains->enrolment_of(domain()), "the introducer has its keys");
  has_rotated_key = !psk_.empty();
  if (has_rotated_key) psk_ = hanse::as_text(own.keys.front().text);
}

void club::expel(person& p) {
  w.note(p.name + " is expelled");
  await("the introducer expels a member", [&] { return at(*introducer).domains->expel(domain(), p.id).has_value(); });
  take_rotated_key();
  p.is = standing::expelled;
  std::erase_if(files, [&p](const file& f) { return f.owner == &p; });
}

void club::replace(person& p, person& next) {
  w.note(next.name + " replaces " + p.name);
  await("the introducer replaces a member",
        [&] { return at(*introducer).domains->replace(domain(), p.id, next.id).has_value(); });
  next.level = p.level;
  take_rotated_key();
  p.is = standing::expelled;
  std::erase_if(files, [&p](const file& f) { return f.owner == &p; }); // later steps may end their only holder
}

// --- the owner ---

void club::publish(const person& where) {
  ++config.version;
  const auto advert = sign(config, owner());
  ticket_ = to_ticket(advert);
  if (where.is == standing::member)
    done(at(where).domains->publish(advert), "the owner publishes a version");
  else
    join(where);
}

void club::checkpoint(const person& maker) {
  w.note(maker.name + " makes a checkpoint");
  const auto parts = at(maker);
  await("a member makes a checkpoint", [&] {
    auto proposal = parts.domains->propose_checkpoint(domain());
    if (!proposal) return false;
    const auto kept = parts.blocks->put({.domain = domain(), .replicas = 0}, proposal->archive);
    if (kept) proposal->request.archive = encode(kept->content);
    const auto signature = sign_single(owner(), checkpoint_statement(domain(), proposal->request));
    if (!parts.domains->checkpoint(domain(), proposal->request, {signature}, 3)) return false;
    if (kept) archives.push_back(kept->content.root.reference);
    return true;
  });
}

void club::upgrade() {
  w.note("the domain is upgraded");
  has_old_form = false;
  config.stack.membership.id = hanse::protocol_stack{}.membership.id;
  publish(*introducer);
  w.run_for(2'000);
}

void club::make_private() {
  w.note("the domain becomes private");
  psk_ = "correct-horse-battery-staple";
  config.auth = hanse::auth_mechanism::psk;
  publish(*introducer);
  for (const auto* p : members()) join(*p);
}

void club::change_owner(const std::function<void()>& meanwhile) {
  w.note("the owner changes");
  auto last = config;
  const auto& old_owner = owner();
  ++owners_;
  archives.clear();
  last.successor = config.domain = owner().identity();
  ++last.version;
  has_old_form = false;
  config.stack.membership.id = hanse::protocol_stack{}.membership.id;
  if (config.stack.membership.id.major > 1) config.stack.membership.parameters["predecessor"] = to_string(last.domain);
  ticket_ = to_ticket(sign(config, owner()));
  join(*introducer);
  done(at(*introducer).domains->publish(sign(last, old_owner)), "the owner names a successor");
  for (int i = 0; i < 50; ++i) {
    meanwhile();
    w.run_for(10);
  }
  for (const auto* p : members())
    await("members follow to the successor", [&] { return w[p->name].domain(to_string(domain())).has_value(); });
}

// --- users ---

hanse::error club::write(const person& p, const hanse::value_change& change, values& model) {
  w.note(p.name +
         (change.value ? " sets " + change.key + " to " + change.value->substr(0, 12) : " erases " + change.key));
  const auto written = at(p).domains->write(domain(), change, 20'000);
  if (!written) return written.error();
  if (change.value)
    model[change.key] = *change.value;
  else
    model.erase(change.key);
  return {};
}

file club::put(const person& p, std::size_t size, std::uint32_t replicas) {
  w.note(p.name + " puts " + std::to_string(size) + " bytes");
  file made{{}, hanse::bytes(size), &p};
  w.random().fill(made.content);
  const auto kept = at(p).blocks->put({.domain = domain(), .replicas = replicas}, made.content);
  const auto unreplicated = kept ? std::nullopt : hanse::content_left_by(kept.error()); // members may be away or full
  made.capability = unreplicated ? *unreplicated : done(kept, "downloads give way to a put").content;
  return made;
}

bool club::has_block(const person& p, const hanse::digest& name) {
  const auto all = done(at(p).blocks->list({}, 4096), "a node lists its blocks");
  return std::any_of(all.begin(), all.end(), [&name](const auto& block) { return block.info.name == name; });
}

bool club::lacks_archive(const person& p) {
  for (auto root = archives.rbegin(); root != archives.rend(); ++root)
    if (std::ranges::any_of(members(), [&](const person* m) { return has_block(*m, *root); }))
      return !has_block(p, *root);
  return false;
}

hanse::bytes club::write_news(const person& p, const hanse::bytes& answered, const std::vector<file>& content) {
  hanse::news_request request{domain(), answered.empty() ? hanse::content_source{} : source_of(answered)};
  for (const auto& f : content) request.contents.push_back({f.capability});
  hanse::bytes news;
  const auto sink = [&news](hanse::byte_view more) {
    hanse::append(news, more);
    return hanse::ok();
  };
  done(hanse::write_news(at(p), request, sink), "a member writes a file of news");
  w.note(p.name + " writes " + std::to_string(news.size()) + " bytes of news");
  return news;
}

hanse::expected<hanse::news_read> club::read_news(const person& p, const hanse::bytes& news) {
  w.note(p.name + " reads " + std::to_string(news.size()) + " bytes of news");
  auto read = hanse::read_news(at(p), source_of(news));
  for (const auto& problem : read ? read->problems : std::vector{to_string(read.error())}) w.note(problem);
  return read;
}

// --- checks ---

values club::values_at(const person& p) {
  values seen;
  auto& domains = *at(p).domains;
  if (const auto page = domains.keys({domain()}))
    for (const auto& key : page->keys) {
      const auto value = domains.get(domain(), key);
      seen[key] = value ? *value : "listed, but gone";
    }
  return seen;
}

void club::await(const std::string& promise, const std::function<bool()>& holds) {
  const auto deadline_ms = w.now_ms() + patience_ms;
  for (time_ms pause_ms = 50; !holds(); pause_ms = std::min<time_ms>(2 * pause_ms, 10'000)) {
    w.expect(w.now_ms() < deadline_ms, promise);
    w.run_for(pause_ms);
  }
}

void club::await_values(const people& group, const values& model, const std::string& promise) {
  const auto in_words = [](const values& some) {
    std::string text;
    for (const auto& [key, value] : some) text += ' ' + key + '=' + value.substr(0, 12);
    return text;
  };
  const auto began_ms = w.now_ms();
  for (const auto* p : group)
    await(promise, [&] {
      const auto seen = values_at(*p);
      if (seen != model && w.now_ms() > began_ms + patience_ms - 20'000)
        w.note(p->name + " has" + in_words(seen) + ", and not" + in_words(model));
      return seen == model;
    });
}

bool club::knows_members(const person& p) {
  std::map<hanse::identity, hanse::member_level> wanted, seen;
  for (const auto& m : everybody)
    if (m.is == standing::member || m.is == standing::away) wanted[m.id] = m.level;
  for (const auto& m : done(at(p).domains->members(domain()), "a node lists members"))
    seen[m.view.member] = m.view.level;
  return seen == wanted;
}

void club::await_agreement() {
  for (const auto* p : members()) await("all members know the members and levels", [&] { return knows_members(*p); });
  await_values(members(), model, "all members have the values");
  const auto state_at = [this](const person* p) { return done(at(*p).domains->report(domain()), "a report").state; };
  // All at once, because the introducer may learn more after a member has agreed with it.
  await("all members report the same state", [&] {
    return std::ranges::all_of(members(), [&](const person* p) { return state_at(p) == state_at(introducer); });
  });
}

std::size_t club::stored_bytes(const person& p) {
  std::size_t size = 0;
  for (const auto& [key, value] : w.disk_of(p.name).tables["lace"]) size += key.size() + value.size();
  return size;
}

} // namespace generated_domains
