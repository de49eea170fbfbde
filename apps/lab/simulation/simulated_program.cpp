#include "hanse/lab/simulation/simulated_program.hpp"

#include "hanse/control/requests/programs.hpp"
#include "hanse/control/tasks/wall_clock.hpp"
#include "hanse/lab/platforms/interpreters.hpp"
#include "hanse/lab/replicas/faulty_replicas.hpp"
#include "hanse/lab/replicas/internal/field_names.hpp"
#include "hanse/lab/world/recorder/picture_recorder.hpp"
#include "hanse/lab/world/world.hpp"
#include "hanse/text/json/json_document.hpp"
#include "hanse/text/json/json_field.hpp"

#include <charconv>
#include <sys/socket.h>

namespace hanse::app {
namespace {

constexpr std::size_t step_line_max = 2 * control_frame_max + 32; ///< in hexadecimal, with the number of its connection

test::field_names field_names_in(const nlohmann::json& tree) {
  test::field_names names{tree.value("name", ""), tree.value("is_list", false)};
  for (const auto& part : tree.value("parts", nlohmann::json::array())) names.parts.push_back(field_names_in(part));
  return names;
}

/// The messages of a connection travel in lines, as a space and their MessagePack in hexadecimal.
expected<nlohmann::json> message_in_hex(std::string_view text) {
  HANSE_TRY(const auto packed, from_hex(text.substr(text.empty() ? 0 : 1)));
  return unpack_message(packed, request_depth_max);
}

} // namespace

simulated_program::simulated_program(program_place place, const program_launch& launch)
    : engine(launch.engine), place_(std::move(place)), clock_(place_.world.clock_of(place_.node)) {
  steps_.emplace([this, launch] {
    const auto ran = run(launch);
    if (!ran && ran.code() != errc::cancelled) {
      auto why = ran.error();
      why.code = errc::engine_down;
      why.detail = "the program of " + place_.node + '/' + engine + ' ' + why.detail;
      why.place = "the program of " + engine + ": " + why.place;
      place_.on_failure(why);
    }
    for (auto& [id, c] : channels_) {
      c.input.clear();
      c.cancelled = {errc::link_closed, "the program has ended"};
    }
  });
}

simulated_program::~simulated_program() {
  is_killed_ = true;
  steps_.reset();
  channels_.clear();
  kill();
}

void simulated_program::kill() {
  is_killed_ = true;
  if (!lines_) return;
  // The program waits for its next step, and ends at once instead. Its successor may need the locks of its files.
  ::shutdown(socket_, SHUT_WR);
  while (const auto line = lines_->read_line(std::chrono::steady_clock::now() + std::chrono::seconds{10})) {
    const auto words = parse_json(std::string_view{*line}.substr(std::min<std::size_t>(2, line->size())));
    if (words && words->contains("untaken"))
      place_.note("the program of " + engine +
                  " ended before it had taken the exception of a task: " + field(*words, "untaken"));
  }
}

judged<unit> simulated_program::run(const program_launch& launch) {
  auto& world = place_.world;
  const auto command = python_command_of(launch.command);
  if (!command) return could_not_run({errc::bad_config, "is no Python program"});
  HANSE_TRY(auto socket, fork_python_program(*command, place_.hash_seed));
  socket_ = socket.get();
  lines_.emplace(std::move(socket), step_line_max, place_.abort);
  auto environment = launch.environment; // the interpreter has started before a search lowers this limit
  if (const auto* limit = std::getenv("HANSE_STEP_SECONDS"))
    environment.insert(environment.begin(), std::string{"HANSE_STEP_SECONDS="} + limit);
  output_ = to_line({{"program", command->program},
                     {"environment", environment},
                     {"node", place_.node},
                     {"directory", place_.directory.string()},
                     {"seed", world.random().next_u64()},
                     {"is_faulty", world.faulty().is_faulty(place_.node)},
                     {"may_fail", place_.may_fail},
                     {"tells_names", place_.needs_field_names},
                     {"is_drawn", world.recorder() != nullptr},
                     {"may_stop", python_may_stop()}}) +
            '\n';
  while (true) {
    time_.wait([&] { return is_killed_ || (world.has_power(place_.node) && !world.is_paused(place_.node)); });
    if (is_killed_) return ok();
    const auto wake = step();
    if (wake.code() == errc::link_closed && has_begun_)
      return place_.may_fail ? judged<unit>{ok()}
                             : failed_at("its death", {errc::engine_down, "has died with the status 0"});
    if (wake.code() == errc::link_closed)
      return could_not_run(
          {errc::engine_down, "does not start; " + python_needs_package(command->interpreter.front())});
    if (!wake) return wake.error();
    time_.wait([this] { return is_killed_ || (!output_.empty() && !has_crashed_); }, *wake);
  }
}

std::string simulated_program::step_line() const {
  const auto now_ms = place_.world.now_ms();
  std::string line = "0";
  for (const auto number : {clock_.reading(1000 * now_ms) / 1000, place_.wall_ms(), now_ms, place_.writes_left()})
    line += ' ' + std::to_string(number);
  return line;
}

/// Lets the program run until it waits, and returns when its next timer is due.
judged<steady_time> simulated_program::step() try {
  if (auto* recorder = place_.world.recorder(); recorder && output_.empty())
    for (const auto& [id, c] : channels_)
      if (c.engine) recorder->program_wakes(place_.node, c.engine);
  // A program that has ended may have said why.
  (void)lines_->write_line(std::exchange(output_, {}) + step_line(), steady_time::max());
  while (true) {
    HANSE_TRY(const auto line, lines_->read_line(steady_time::max()));
    has_begun_ = true;
    std::uint64_t connection = 0;
    const auto* rest = std::from_chars(line.data(), line.data() + line.size(), connection).ptr;
    const std::string_view text{rest, line.data() + line.size()};
    auto parsed = connection == 0 ? parse_json(text, request_depth_max) : message_in_hex(text);
    if (!parsed)
      return error{errc::bad_value, "has written a line that the node cannot read: " + parsed.error().detail};
    if (connection != 0) {
      take(connection, *std::move(parsed));
    } else if (const auto wake = parsed->find("wake_ms"); wake != parsed->end()) {
      if (wake->is_null()) return steady_time::max();
      return steady_time{milliseconds{(clock_.time_of(1000 * wake->get<time_ms>()) + 999) / 1000}};
    } else if (const auto writes = parsed->find("writes"); writes != parsed->end()) {
      place_.count_writes(writes->get<std::uint64_t>());
      has_crashed_ = place_.writes_left() == 0;
    } else if (parsed->contains("crashes_after")) {
      place_.draw(engine + " dies after " + field(*parsed, "crashes_after"));
    } else if (parsed->contains("failed")) {
      if (place_.may_fail && parsed->value("has_ended", false)) return error{errc::link_closed}; // `run` allows it
      auto why = failed_at(parsed->value("place", ""), {errc::engine_down, parsed->value("failed", "")});
      if (parsed->value("could_not_run", false)) why.kind = verdict_kind::could_not_run;
      why.has_hung = parsed->value("has_hung", false);
      return why;
    } else {
      learn_names(*parsed);
    }
  }
} catch (const nlohmann::json::exception& x) { // thrown if a key is missing or has another type
  return error{errc::bad_value, std::string{"has written a wrong line: "} + x.what()};
}

/// A line without a channel closes its connection.
void simulated_program::take(std::uint64_t connection, nlohmann::json line) {
  const channel_id id{connection, line.value("channel", std::uint64_t{0})};
  if (id.second == 0) {
    for (auto& [other, c] : channels_)
      if (other.first == connection) c.cancelled = {errc::link_closed, "the client has disconnected"};
  } else if (line.contains("command")) {
    std::erase_if(channels_, [](const auto& entry) { return entry.second.worker->has_ended(); });
    const auto hosting = line["command"] == host_engine_request::info.command ? read_request<host_engine_request>(line)
                                                                              : errc::not_found;
    const bool hosts_the_engine = hosting && hosting->name == engine;
    auto& c = channels_[id];
    c.worker.emplace(
        [this, id, &c, hosts_the_engine, request = std::move(line)] { answer(id, c, request, hosts_the_engine); });
  } else if (const auto found = channels_.find(id); found != channels_.end()) {
    line.erase("channel");
    if (line.contains("cancel"))
      found->second.cancelled = {errc::cancelled, "the client has cancelled the request"};
    else
      found->second.input.push_back(std::move(line));
  }
}

void simulated_program::answer(const channel_id& id, channel& c, const nlohmann::json& request, bool hosts_the_engine) {
  auto& world = place_.world;
  const auto progress = [&](nlohmann::json line) {
    if (const auto announced = line.find("identity"); announced != line.end()) {
      is_ready_ = is_ready_ || hosts_the_engine;
      if (const auto hosted = identity::parse(announced->get<std::string>())) {
        world.faulty().add_program_engine(place_.node, *hosted);
        c.engine = *hosted;
        if (auto* recorder = world.recorder()) {
          recorder->engine_starts(place_.node, *hosted);
          recorder->names.add_program_engine(place_.node + '/' + engine, *hosted);
        }
      }
    }
    write(id.first, progress_message(std::move(line), id.second));
    return c.cancelled == errc::none;
  };
  const auto input = [&](steady_time deadline) -> expected<nlohmann::json> {
    const bool is_ready = time_.wait([&] { return !c.input.empty() || c.cancelled != errc::none; }, deadline);
    world.work_for(place_.node);
    if (c.input.empty()) return is_ready ? c.cancelled : error{errc::timed_out};
    if (world.recorder() && c.engine) world.recorder()->program_acts(place_.node, c.engine);
    auto line = std::move(c.input.front());
    c.input.pop_front();
    return line;
  };
  world.work_for(place_.node);
  write(id.first,
        reply_message(place_.backend.answer(json_document::of(request), -1, progress, true, input), id.second));
}

void simulated_program::learn_names(const nlohmann::json& names) {
  auto& known = place_.world.faulty().names_of_programs();
  if (names.contains("handler"))
    known.arguments[names.value("handler", "")] = names.at("arguments").get<std::vector<std::string>>();
  if (names.contains("signed")) known.signed_values[names.value("signed", "")] = field_names_in(names.at("fields"));
  auto* const recorder = place_.world.recorder();
  if (recorder && names.contains("parameters"))
    recorder->names.add_program_handler(place_.node + '/' + engine, names.value("handler", ""),
                                        field_names_in(names.at("parameters")), field_names_in(names.at("results")));
  if (recorder && names.contains("signed"))
    recorder->names.known.signed_values.emplace(names.value("signed", ""), field_names_in(names.at("fields")));
  if (const auto seed = from_hex(names.value("key", "")); seed && seed->size() == 32)
    place_.world.faulty().add_program_key(place_.node, key_pair::from_seed(byte_view{*seed}.first<32>()));
}

void simulated_program::write(std::uint64_t connection, const nlohmann::json& message) {
  output_ += std::to_string(connection) + ' ' + to_hex(pack_message(message)) + '\n';
}

} // namespace hanse::app
