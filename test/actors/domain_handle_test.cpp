// One node with everything: domains, values, topics and content through their handles, for programs and for engines.
#include "actors/two_nodes.hpp"
#include "kit/seeds.hpp"

#include "hanse/actors/domain_news.hpp"
#include "hanse/actors/engine/bodies/description.hpp"
#include "hanse/actors/node_parts.hpp"
#include "hanse/hanse.hpp"
#include "hanse/lab/world/disk.hpp"
#include "hanse/protocols/topics/named_topic.hpp"
#include "hanse/test/world.hpp"

#include <fstream>

using diary_actor = caf::typed_actor<caf::result<void>(std::string)>;
HANSE_PROTOCOL(diary_actor, "diary/1.0")

namespace domain_handle_test {

using namespace hanse;
namespace fs = std::filesystem;

namespace {

const std::string secret = "sixteen-characters-or-more";

template <class T>
T must(expected<T> result) {
  REQUIRE_MESSAGE(result, (result ? "" : to_string(result.error())));
  return *std::move(result);
}

/// Nodes a, b and c in a simulated network. The first two are in a domain with a key.
struct small_lab {
  small_lab() {
    for (const auto* name : {"a", "b", "c"}) w.start(name);
    a.emplace(must(w["a"].create_domain("lab", {.psk = secret})));
    b.emplace(must(w["b"].join(a->ticket(), {.psk = secret})));
  }
  domain_handle restarted(const std::string& name) {
    w.crash(name);
    w.restart(name);
    return must(w[name].domain("lab"));
  }
  /// Gives the domain a new owner at node a, and returns the handle of the successor.
  domain_handle change_owner() {
    auto last = must(parse_domain_ticket(a->ticket())).value;
    auto next = last;
    const auto owner = w.key("next owner");
    last.successor = next.domain = owner.identity();
    ++last.version;
    next.stack.membership.parameters["predecessor"] = to_string(last.domain);
    auto successor = must(w["a"].join(to_ticket(sign(next, owner)), {.psk = secret}));
    must(must(w["a"].parts()).domains->publish(sign(last, w["a"].owner_key("lab"))));
    w.run_for(60'000);
    return successor;
  }
  static content_source source_of(byte_view rest) {
    return [rest](std::span<std::byte> into) mutable -> expected<std::size_t> {
      const auto size = std::min(into.size(), rest.size());
      std::copy_n(rest.begin(), size, into.begin());
      rest = rest.subspan(size);
      return size;
    };
  }
  bytes write_file(const std::string& name, const identity& domain, const bytes& answered = {}) {
    bytes file;
    const news_request request{domain, answered.empty() ? content_source{} : source_of(answered)};
    must(write_news(must(w[name].parts()), request, [&file](byte_view more) {
      append(file, more);
      return ok();
    }));
    return file;
  }
  expected<news_read> read_file(const std::string& name, byte_view file) {
    return read_news(must(w[name].parts()), source_of(file));
  }
  std::vector<std::string> heard;
  std::vector<value_change> changes;
  test::world w{test::seed()};
  std::optional<domain_handle> a, b;
};

/// Stores each line that it hears as content, and sets the capability under the line as key.
struct diary_engine {
  diary_engine(diary_actor::pointer self, const engine_context& context, std::vector<std::string>* notes)
      : notes(notes) {
    context.domain(self, "none")
        .then([](auto) {}, [notes](const error& why) { notes->emplace_back(to_string(why.code)); });
    context.domain(self, "lab").then([this, self](const async_domain& found) {
      lab = found;
      lab->topic<diary_actor>("lines").subscribe(diary_actor{self}).then([this](auto) {
        this->notes->emplace_back("listens");
      });
    });
  }
  diary_actor::behavior_type make_behavior() {
    return {[this](const std::string& line) {
      lab->put(to_bytes(line)).then([this, line](const eris_capability& content) {
        lab->set(line, std::string{as_text(encode(content))});
        for (const auto* word : {"one", "two", "three"}) lab->topic<diary_actor>("echo").publish(word);
      });
    }};
  }
  std::vector<std::string>* notes;
  std::optional<async_domain> lab;
};

expected<unit> use_parts(node& n, const domain_handle& lab, const identity& member, const key_pair& key) {
  {
    // [domains]
    HANSE_TRY(const auto parts, n.parts());
    HANSE_CHECK(parts.domains->promote(lab.id(), member, 5));
    // [domains]
  }
  {
    // [topics]
    HANSE_TRY(const auto parts, n.parts());
    const topic_advert weather{key.identity(), 1, lab.id(), "weather", {"outdoors"}, {member}};
    HANSE_CHECK(parts.topics->add(sign(weather, key))); // only `member` may publish
    // [topics]
  }
  std::size_t size = 0;
  // [blocks]
  HANSE_TRY(const auto parts, n.parts());
  HANSE_TRY(const auto kept, parts.blocks->put({.domain = lab.id(), .replicas = 1}, to_bytes("a film")));
  HANSE_CHECK(parts.blocks->get({.domain = lab.id(), .content = kept.content}, [&size](byte_view piece) {
    size += piece.size();
    return ok();
  }));
  // [blocks]
  return size == 6 ? ok() : errc::truncated;
}

} // namespace

TEST_CASE_FIXTURE(small_lab, "one node: joining needs the right key, and creating or joining again changes nothing") {
  CHECK(w["c"].join(a->ticket()).code() == errc::bad_proof);
  CHECK(w["c"].join(a->ticket(), {.psk = "short"}).code() == errc::bad_value);
  CHECK(w["c"].join(a->ticket(), {.psk = secret + "?"}).code() == errc::bad_proof);
  CHECK(w["c"].domain("lab").code() == errc::not_found);
  CHECK(!w["c"].join("hdomain1"));
  CHECK(must(w["a"].create_domain("lab")).ticket() == a->ticket()); // it still needs its key
  CHECK(must(w["b"].join(a->ticket())).id() == w["a"].owner_key("lab").identity());
  CHECK(must(w["b"].create_domain("lab")).id() != a->id());
  CHECK(w["b"].domain("lab").code() == errc::bad_value);
  CHECK(must(w["b"].domain(to_string(a->id()))).name() == "lab");
  CHECK(a->await_members(3, 1000).code() == errc::timed_out);
  const auto c = must(w["c"].join(a->ticket(), {.psk = secret}));
  must(b->await_members(3));
  must(c.leave());
  w.run_for(2000);
  CHECK(must(a->members()).size() == 2);
  CHECK(c.get("colour").code() == errc::not_found);
}

TEST_CASE_FIXTURE(small_lab, "one node: a domain without a chosen key admits only the nodes that have an invitation") {
  const auto club = must(w["a"].create_domain("club"));
  const auto advert = must(parse_domain_ticket(club.ticket()));
  CHECK(w["b"].join(to_ticket(advert)).code() == errc::bad_proof);
  CHECK(w["b"].join(to_ticket(advert), {.psk = secret}).code() == errc::bad_proof);
  CHECK(must(w["b"].join(club.ticket())).ticket() == club.ticket());
  w.crash("a");
  w.restart("a");
  CHECK(must(w["a"].domain("club")).ticket() == club.ticket());
  CHECK(w["c"].join(club.ticket()));
}

TEST_CASE_FIXTURE(small_lab,
                  "one node: a key for an open domain is refused at a newcomer, and closes it at its owner") {
  CHECK(w["a"].create_domain("fair", {.psk = secret, .is_open = true}).code() == errc::bad_value);
  const auto fair = must(w["a"].create_domain("fair", {.is_open = true}));
  CHECK(w["b"].join(fair.ticket(), {.psk = secret}).code() == errc::bad_config);
  CHECK(must(w["a"].create_domain("fair")).ticket() == fair.ticket()); // it stays open
  CHECK(w["b"].join(fair.ticket()));
  must(w["a"].create_domain("fair", {.psk = secret}));
  CHECK(w["c"].join(fair.ticket()).code() == errc::bad_proof);
}

TEST_CASE_FIXTURE(small_lab, "one node: an introducer without the key of a domain that was closed admits nobody") {
  const auto fair = must(w["a"].create_domain("fair", {.is_open = true}));
  auto closed = must(parse_domain_ticket(fair.ticket())).value;
  closed.auth = auth_mechanism::psk;
  ++closed.version;
  must(must(w["a"].parts()).domains->publish(sign(closed, w["a"].owner_key("fair"))));
  CHECK_FALSE(w["c"].join(fair.ticket()));
  CHECK(must(fair.members()).size() == 1);
}

TEST_CASE_FIXTURE(small_lab, "one node: a new key ends all invitations, and an old one does not bring its key back") {
  const auto invitation = must(w["a"].create_domain("club")).ticket();
  const auto ticket = must(w["a"].create_domain("club", {.psk = secret})).ticket();
  must(w["a"].join(invitation));
  CHECK(w["b"].join(invitation).code() == errc::bad_proof);
  CHECK(w["b"].join(ticket, {.psk = secret}));
}

TEST_CASE_FIXTURE(small_lab, "one node: engines and handles go on in the successor when the old domain is empty") {
  must(w["b"].spawn_engine<calculator_actor, calculator_engine>({.serves = {a->id()}}));
  const auto next = change_owner();
  must(b->leave());
  must(a->leave());
  const auto c = must(w["c"].join(next.ticket(), {.psk = secret}));
  w.run_for(10'000);

  for (const auto* caller : {"a", "b", "c"})
    for (const auto& domain : {a->id(), next.id()}) {
      const auto sum = w.ask<std::int32_t>(w[caller].remote<calculator_actor>(domain), calc::add_atom_v, 1, 2);
      CHECK_MESSAGE(sum, caller, ": ", (sum ? "" : to_string(sum.error())));
    }
  must(a->await_members(3));
  CHECK(must(a->members()).size() == 3);
  CHECK(must(c.get(must(a->put(to_bytes("a film"))))) == to_bytes("a film"));
  CHECK(must(b->get(must(c.put(to_bytes("a song"))))) == to_bytes("a song"));
}

TEST_CASE_FIXTURE(small_lab, "one node: the predecessor's calls and files skip a member that the successor expels") {
  must(w["b"].spawn_engine<calculator_actor, calculator_engine>({.serves = {a->id()}}));
  const auto next = change_owner();
  const auto call = [this] {
    return w.ask<std::int32_t>(w["a"].remote<calculator_actor>(a->id()), calc::add_atom_v, 1, 2);
  };
  CHECK(call());
  CHECK(read_file("b", write_file("a", a->id())));

  must(must(w["a"].parts()).domains->expel(next.id(), w["b"].id()));
  w.run_for(1000);
  CHECK_FALSE(call());
  CHECK(read_file("b", write_file("a", a->id())).code() == errc::permission_denied);
}

TEST_CASE_FIXTURE(small_lab, "one node: a member that gets only files follows to the successor by a file") {
  w.cut_off("b");
  must(b->set("wind", "west"));
  const auto from_ship = write_file("b", b->id());
  const auto next = change_owner();
  must(a->set("state", "closed"));
  const auto file = write_file("a", next.id(), from_ship);

  SUBCASE("at once") {}
  SUBCASE("after a file of the predecessor, which names the way") {
    const auto old = must(read_file("b", write_file("a", a->id())));
    REQUIRE(old.problems.size() == 1);
    CHECK(old.problems.front().find(to_string(next.id())) != std::string::npos);
  }
  SUBCASE("after a copy that is cut short, and a restart") {
    CHECK(read_file("b", byte_view{file}.first(file.size() - 600)).code() == errc::truncated);
    w.run_for(1000);
    b.emplace(restarted("b"));
    CHECK(must(b->get("wind")) == "west");
  }
  CHECK(must(read_file("b", file)).problems.empty());
  CHECK(must(b->get("state")) == "closed");
  CHECK(must(b->get("wind")) == "west");
  CHECK(read_file("c", file).code() == errc::permission_denied);

  w.run_for(1000);
  const auto ship = restarted("b");
  CHECK(ship.id() == next.id());
  w.run_for(15'000);
  must(ship.set("course", "north"));
  CHECK(must(read_file("a", write_file("b", next.id(), file))).problems.empty());
  CHECK(must(a->get("wind")) == "west");
  CHECK(must(a->get("course")) == "north");
}

TEST_CASE_FIXTURE(small_lab, "one node: a value survives a crash right after it was set") {
  w.set_commit_time("a", 300, 300);
  must(a->set("colour", "red"));
  CHECK(must(restarted("a").get("colour")) == "red");
}

TEST_CASE_FIXTURE(small_lab, "one node: an update writes its values in order, durably and in few commits") {
  must(a->set("old", "x"));
  changes = {{"old", std::nullopt}, {"twice", "first"}};
  for (int i = 0; i < 1500; ++i) changes.push_back({"key/" + std::to_string(i), "v"});
  changes.push_back({"twice", "second"});
  const auto commits_before = w.disk_of("a").commits;
  must(a->update(changes));
  CHECK(w.disk_of("a").commits - commits_before < 20);
  const auto again = restarted("a");
  CHECK(must(again.keys()).size() == 1501);
  CHECK(must(again.get("twice")) == "second");
  w.run_for(60'000);
  CHECK(must(b->keys()) == must(again.keys()));

  must(again.update({}));
  const auto refused = again.update({{"small", "v"}, {"large", std::string(16'385, 'v')}});
  REQUIRE(refused.code() == errc::too_long);
  CHECK(refused.error().detail.find("\"large\"") != std::string::npos);
}

TEST_CASE_FIXTURE(small_lab, "one node: the first subscription to a new topic does not wait for a timer") {
  w.run_for(3000);
  const auto began_ms = w.now_ms();
  must(b->topic<diary_actor>("new").subscribe([](const std::string&) {}));
  CHECK(w.now_ms() - began_ms < 250);
}

TEST_CASE_FIXTURE(small_lab, "one node: values are set, read, listed, erased and watched at all members") {
  const std::string binary{"\0\xff\n", 3};
  must(a->set("lamp/colour", "red"));
  must(a->set("lamp/gone", "soon"));
  must(a->erase("lamp/gone"));
  must(a->set("lamp/empty", ""));
  must(a->set("other", binary));
  CHECK(must(b->await_value("other")) == binary);
  CHECK(must(b->get("lamp/empty")).empty());
  CHECK(b->get("lamp/gone").code() == errc::not_found);
  CHECK(b->await_value("never", 500).code() == errc::timed_out);
  CHECK(must(b->keys("lamp/")) == std::vector<std::string>{"lamp/colour", "lamp/empty"});

  const auto watch = b->watch("lamp/", [this](const value_change& change) { changes.push_back(change); });
  w.run_for(1000);
  must(a->erase("lamp/colour"));
  must(a->set("other", "not watched"));
  w.run_for(200'000);
  must(b->set("lamp/empty", "full"));
  w.run_for(1000);
  watch.cancel();
  must(b->set("lamp/late", "not watched"));
  w.run_for(1000);
  CHECK(changes ==
        std::vector<value_change>{
            {"lamp/colour", "red"}, {"lamp/empty", ""}, {"lamp/colour", std::nullopt}, {"lamp/empty", "full"}});

  CHECK(a->set(std::string(257, 'k'), "v").code() == errc::too_long);
  CHECK(a->set("k", std::string(16'385, 'v')).code() == errc::too_long);
  CHECK(a->set("", "v").code() == errc::bad_value);
  CHECK(a->set("\xff", "v").code() == errc::bad_value);
  must(a->set(std::string(256, 'k'), std::string(16'384, 'v')));
}

TEST_CASE_FIXTURE(
    small_lab,
    "one node: values, content and the pre-shared key survive a crash, and old handles say that it stopped") {
  must(a->set("colour", "red"));
  const auto film = must(a->put(to_bytes("a film")));
  CHECK(a->put(to_bytes("more"), {.replicas = 2}).code() == errc::threshold_not_met);
  w.crash("b");
  const auto again = restarted("a");
  CHECK(a->get("colour").code() == errc::cancelled);
  CHECK(a->topic<diary_actor>("lines").publish("x").code() == errc::cancelled);
  CHECK(must(again.get("colour")) == "red");
  must(again.set("colour", "blue")); // waits until it is clear that b does not answer
  const auto c = must(w["c"].join(again.ticket(), {.psk = secret}));
  CHECK(must(c.get(film)) == to_bytes("a film"));
  CHECK(must(c.await_value("colour")) == "blue");
}

TEST_CASE_FIXTURE(small_lab,
                  "one node: a topic is the same for all who give its name, and no member can take it over") {
  const auto at_a = a->topic<diary_actor>("lines"), at_b = b->topic<diary_actor>("lines");
  CHECK(at_a.id() == at_b.id());
  CHECK(at_a.id() != a->topic<diary_actor>("other").id());
  CHECK(a->topic<diary_actor>(std::string(65, 'n')).publish("x").code() == errc::too_long);
  must(at_a.keep());
  must(at_a.publish("early"));
  const auto reading = must(at_b.subscribe([this](const std::string& line) { heard.push_back(line); }, {.history = 5}));
  must(at_a.publish("late"));
  CHECK(w.run_until([&] { return heard.size() == 2; }));
  reading.cancel();
  must(at_a.publish("unheard"));
  w.run_for(5000);
  CHECK(heard == std::vector<std::string>{"early", "late"});

  const auto key = key_pair::from_seed(
      blake2b_256({as_byte_view("hanse-named-topic-v1"), a->id().wire(), as_byte_view("taken")}).bytes);
  const auto grab = sign(topic_advert{key.identity(), 9, a->id(), "taken", {}, {w["b"].id()}}, key);
  must(w["b"].parts()->topics->add(grab));
  w.run_for(5000);
  must(a->topic<diary_actor>("taken").publish("mine too"));
  CHECK(w["a"].parts()->topics->add(grab).code() == errc::stale);
}

TEST_CASE_FIXTURE(
    small_lab,
    "one node: an engine uses topics, content and values through its context, in order and without waiting") {
  std::vector<std::string> notes;
  must(w["b"].spawn_engine<diary_actor, diary_engine>({}, &notes));
  REQUIRE(w.run_until([&] { return notes.size() == 2; }));
  CHECK(notes == std::vector<std::string>{"not_found", "listens"});
  must(a->topic<diary_actor>("echo").subscribe([this](const std::string& line) { heard.push_back(line); }));
  must(a->topic<diary_actor>("lines").publish("dear diary"));
  const auto content = must(decode_eris_capability(as_byte_view(must(a->await_value("dear diary")))));
  CHECK(must(a->get(content)) == to_bytes("dear diary"));
  CHECK(w.run_until([&] { return heard.size() == 3; }));
  CHECK(heard == std::vector<std::string>{"one", "two", "three"});
}

TEST_CASE("one node: a kept topic needs no room for content, and has its events after a restart") {
  std::size_t heard = 0;
  std::uint64_t missed = 0;
  test::world w{test::seed()};
  w.start("a", {}, {.blocks = {.quota_bytes = 0}});
  const auto lines = must(w["a"].create_domain("lab")).topic<diary_actor>("lines");
  must(lines.keep());
  for (int i = 0; i < 10; ++i) must(lines.publish("line"));
  w["a"].stop();
  w.crash("a");
  w.restart("a");
  must(must(w["a"].domain("lab"))
           .topic<diary_actor>("lines")
           .subscribe([&](const std::string&) { ++heard; },
                      {.history = 100, .on_gap = [&](auto count) { missed += count; }}));
  w.run_for(10'000);
  CHECK(heard == 10);
  CHECK(missed == 0);
}

TEST_CASE_FIXTURE(small_lab, "one node: the parts offer what the handles do not") {
  must(use_parts(w["a"], *a, w["b"].id(), w.key("weather")));
  const auto members = must(a->members());
  CHECK(std::ranges::count(members, 5, [](const auto& m) { return m.view.level; }) == 1);
  CHECK(a->topic<diary_actor>(w.key("weather").identity()).publish("rain").code() == errc::permission_denied);
}

TEST_CASE_FIXTURE(
    node_fixture,
    "one node: a node makes its directory and key, pays for content only once it has a domain, and continues there") {
  const test::temporary_directory files;
  const auto data = files / "not" / "there";
  auto n = start("tls://127.0.0.1:0", {.data_dir = data});
  const auto id = n->id();
  CHECK(fs::status(data).permissions() == fs::perms::owner_all);
  CHECK(!fs::exists(data / "blocks.db"));
  std::ofstream{files / "in"} << "a film";
  const auto lab = must(n->create_domain("lab", {.psk = secret}));
  const auto film = must(lab.put_file(files / "in"));
  CHECK(lab.put_file(files / "none").code() == errc::io_error);
  n.reset();
  CHECK(lab.get_file(film, files / "out").code() == errc::cancelled);

  fs::rename(data, files / "moved");
  n = start("tls://127.0.0.1:0", {.data_dir = files / "moved"});
  CHECK(n->id() == id);
  const auto ticket = must(n->create_domain("lab")).ticket(); // with the new port
  const auto other = start("tls://127.0.0.1:0");
  const auto joined = must(other->join(ticket, {.psk = secret}));
  CHECK(joined.id() == lab.id());

  std::promise<error> fetched; // the form for actors
  system.spawn([&](caf::event_based_actor* self) -> caf::behavior {
    joined.async(self)
        .get_file(film, files / "out")
        .then([&] { fetched.set_value({}); }, [&](const error& why) { fetched.set_value(why); });
    return {[](tick_atom) {}};
  });
  CHECK(fetched.get_future().get() == errc::none);
  auto wrong = film;
  wrong.root.key[0] ^= std::byte{1};
  CHECK(!joined.get_file(wrong, files / "out"));
  CHECK(fs::file_size(files / "out") == 6);
  fs::permissions(files / "out", fs::perms::owner_all);
  must(joined.get_file(film, files / "out"));
  CHECK(fs::status(files / "out").permissions() == fs::perms::owner_all);
}

TEST_CASE("a member fetches a folder as a folder, and the bytes of its listing only if it asks for them") {
  const test::temporary_directory files;
  fs::create_directories(files / "tree/below/empty");
  files.write("tree/below/film", "a film");
  test::world w{1};
  const auto lab = must(w.start("a").create_domain("lab"));
  const auto joined = must(w.start("b").join(lab.ticket()));
  const auto folder = must(lab.put_folder(files / "tree"));
  must(joined.get_folder(folder, files / "copy"));
  CHECK(fs::file_size(files / "copy/below/film") == 6);
  CHECK(fs::is_directory(files / "copy/below/empty"));
  CHECK(joined.get_folder(folder, files / "copy").code() == errc::already_exists);
  CHECK(joined.get_folder(must(lab.put(to_bytes("a file"))), files / "other").code() == errc::bad_type);
  CHECK(joined.get_file(folder, files / "other").code() == errc::bad_type);
  CHECK(joined.get(folder).code() == errc::bad_type);
  CHECK_FALSE(fs::exists(files / "other"));
  must(joined.get_file(folder, files / "other", {.is_raw = true}));
  CHECK(fs::file_size(files / "other") == must(joined.get(folder, {.is_raw = true})).size());
}

TEST_CASE("a member leaves only when another one has its files, or by force") {
  test::world w{1};
  const auto lab = must(w.start("a").create_domain("lab"));
  const auto joined = must(w.start("b").join(lab.ticket()));
  const auto film = must(joined.put(to_bytes("a film")));
  SUBCASE("it waits for the default replica") {
    must(joined.leave());
  }
  SUBCASE("a file has asked for no replica") {
    must(joined.put(to_bytes("a draft"), {.replicas = 0}));
    CHECK(joined.leave().code() == errc::permission_denied);
    must(joined.leave({.force = true}));
  }
  w.crash("b");
  CHECK(must(lab.get(film)) == to_bytes("a film"));
}

TEST_CASE("nodes join the domain of a signed draft, and a later draft changes that domain") {
  test::world w{1};
  for (const auto* name : {"a", "b", "c"}) w.start(name);
  const auto board = must(signer_group::of(2, {w.key("x").identity(), w.key("y").identity(), w.key("z").identity()}));
  const auto ticket_of = [&](const std::string& introducer, std::uint64_t version) {
    auto draft = must(domain_draft::make({"club", board, {w[introducer].ticket()}, true, version}));
    for (const auto* owner : {"x", "z"}) must(draft.sign(w.key(owner)));
    return must(draft.ticket());
  };
  const auto club = must(w["a"].join(ticket_of("a", 1), {.psk = secret}));
  CHECK(club.id() == board.id());
  must(w["b"].join(club.ticket(), {.psk = secret}));

  must(w["b"].join(ticket_of("b", 2), {.psk = secret}));
  w.run_for(10'000);
  CHECK(must(w["a"].domain("club")).ticket() == ticket_of("b", 2));
  w.crash("a");
  must(w["c"].join(ticket_of("b", 2), {.psk = secret}));
}

TEST_CASE("a capability is a field of an event, and travels as its text") {
  using shelf_actor = caf::typed_actor<caf::result<void>(eris_capability)>;
  small_lab lab;
  const auto stored = must(lab.a->put(to_bytes("a report")));
  std::optional<eris_capability> heard;
  must(lab.b->topic<shelf_actor>("shelf").subscribe([&](const eris_capability& x) { heard = x; }));
  must(lab.a->topic<shelf_actor>("shelf").publish(stored));
  REQUIRE(lab.w.run_until([&] { return heard.has_value(); }));
  CHECK(must(lab.b->get(*heard)) == to_bytes("a report"));

  CHECK(must(encode_message(caf::make_message(stored))) == must(encode_body(to_urn(stored))));
  CHECK(std::get<0>(must(decode_body<eris_capability>(must(encode_body(to_urn(stored)))))) == stored);
  CHECK_FALSE(decode_body<eris_capability>(must(encode_body(std::string{"urn:eris:"}))));
  CHECK(internal::describe_types(caf::make_type_id_list<eris_capability>(), nullptr) ==
        internal::describe_types(caf::make_type_id_list<std::string>(), nullptr));
}

} // namespace domain_handle_test
