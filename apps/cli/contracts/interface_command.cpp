#include "hanse/cli/contracts/interface_command.hpp"

#include "hanse/actors/engine/plugin_description.hpp"
#include "hanse/cli/contracts/generated_code.hpp"
#include "hanse/cli/contracts/interface_fit.hpp"
#include "hanse/cli/request_command.hpp"
#include "hanse/control/control_client.hpp"
#include "hanse/control/requests/engines.hpp"
#include "hanse/control/requests/messages.hpp"
#include "hanse/control/requests/nodes.hpp"
#include "hanse/control/requests/routes.hpp"
#include "hanse/lab/platforms/child_process.hpp"
#include "hanse/lab/platforms/interpreters.hpp"
#include "hanse/text/file_names.hpp"
#include "hanse/text/json/json_document.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"

#include <sys/wait.h>
#include <unistd.h>

namespace hanse::app {
namespace {

using nlohmann::json;

constexpr std::size_t description_depth_max = 256;

/// Loads the plug-in in a child process, because two builds of it use the same type ids.
control_result engines_of_plugin(const std::string& file) {
  std::array<int, 2> ends{};
  if (::pipe(ends.data()) != 0) return io_failure(file, errno);
  const unique_fd from_child{ends[0]};
  unique_fd to_parent{ends[1]};
  const auto child = ::fork();
  if (child < 0) return io_failure(file, errno);
  if (child == 0) {
    const auto text = describe_plugin(file);
    const auto reply = text ? control_result{json{{"engines", json::parse(*text)}}} : text.error();
    ::_exit(::dprintf(to_parent.get(), "%s", encode_reply(reply).c_str()) < 0 ? exit_failed : exit_ok);
  }
  to_parent.reset();
  std::string reply;
  std::array<char, 4096> buffer{};
  for (ssize_t size = 0; (size = ::read(from_child.get(), buffer.data(), buffer.size())) > 0;)
    reply.append(buffer.data(), static_cast<std::size_t>(size));
  ::waitpid(child, nullptr, 0);
  return decode_reply(reply).value_or(error{errc::bad_config, file + " has crashed while it was loaded"});
}

control_result engines_of_module(const std::string& file) {
  // The folder comes last in the path, so that it hides no package of the user's environment.
  const auto* script = "import sys; sys.path += filter(None, [sys.argv.pop(1)]); import hanse.modules as m; m.main()";
  std::string said;
  const auto keep = [&said](std::string_view piece) -> expected<unit> {
    said += piece;
    return ok();
  };
  HANSE_CHECK(run_tool({"python3", "-B", "-P", "-c", script, own_package_folder(), file},
                       {.output = keep, .ends_with_caller = true}));
  return parse_json(said, description_depth_max);
}

control_result engines_of_running(command_context& c, const std::string& engine) {
  const auto ask = [&c](const auto& request) { return ask_node(c.socket(), request, std::chrono::seconds{15}); };
  HANSE_TRY(const auto route, ask(why_request{.destination = engine}));
  if (route.kind == "unknown") (void)ask(ping_request{.destination = engine}); // which looks it up
  HANSE_TRY(const auto known, ask(engines_request{}));
  for (const auto& e : known.engines) {
    if (e.id != route.destination || e.protocols.empty()) continue;

    // The engine's own protocol would not do, because a program might run a handler for the request.
    const auto ask_in = [&](const char* protocol) {
      return ask(send_request{.destination = to_string(e.id),
                              .protocol = {protocol, 1, 0},
                              .arguments = {.msgpack = *body_from_text("[]", "?")},
                              .expect_reply = true});
    };
    auto answer = ask_in("hanse.actors");
    const bool is_of_program = answer.code() == errc::unsupported_protocol;
    if (is_of_program) answer = ask_in("hanse.description");
    const error silent{errc::unsupported_version,
                       engine + " does not describe itself, as engines do since 0.4 in C++ and since 0.5 in Python"};
    if (answer.code() == errc::schema_mismatch || answer.code() == errc::unsupported_protocol) return silent;
    if (!answer) return answer.error();
    const auto reply = spelt_results(*answer);
    if (!reply.is_array() || reply.size() != 1 || !reply.front().is_string()) return silent;
    auto described = parse_json(reply.front().get<std::string>(), description_depth_max);
    if (!described || !described->is_object()) return silent;
    const auto type = e.type && !e.type->empty() ? *e.type : e.name;
    described->update({{"type", printable(type)}, {"protocol", to_string(e.protocols.front())}});
    if (is_of_program) (*described)["language"] = "python";
    if (!e.local) (*described)["hides_objects"] = true; // only its own node's operator learns of them
    return json{{"engines", json::array({*described})}};
  }
  return error{errc::not_found, engine + " is no file and no running engine; see `hanse engines`"};
}

bool is_plugin_name(const std::string& text) {
  return text.ends_with(".so") || text.contains(".so.");
}

/// Returns {"engines": […]} for a plug-in, a Python module, a saved description, or a running engine.
control_result describe_engines(command_context& c, const std::string& what) {
  if (is_plugin_name(what)) return engines_of_plugin(what);
  if (what.ends_with(".py")) return engines_of_module(what);
  if (!is_json_name(what)) return engines_of_running(c, what);
  HANSE_TRY(const auto text, read_text_file(what, json_file_size_max));
  HANSE_TRY(auto saved, parse_json(plain_json(text), description_depth_max));
  if (saved.contains("engines") && saved.at("engines").is_array()) return saved;
  return error{errc::bad_value, what + " is not what `hanse --json engine describe` prints"};
}

void engine_describe(command_context& c, const std::string& what) {
  const auto described = describe_engines(c, what);
  if (!described) return c.fail_to_ask("describe " + what, described.error());
  c.print(*described, [&] {
    for (const auto& e : described->at("engines")) {
      c.out << field(e, "type") << " speaks " << field(e, "protocol") << '\n';
      if (e.contains("handlers"))
        for (const auto& h : e.at("handlers")) c.out << "  " << field(h, "text") << '\n';
      for (const auto& h : e.value("continuations", json::array()))
        c.out << "  only for its objects: " << field(h, "text") << '\n';
    }
    // Partners get the description, so the rule is no part of it. Only an engine of this node has one to show.
    if (is_plugin_name(what) || what.ends_with(".py") || is_json_name(what)) return;
    if (const auto own = ask_node(c.socket(), engine_admits_request{what}, std::chrono::seconds{15}))
      c.out << "admits " << printable(own->rule) << '\n';
  });
}

struct engine_fits_options {
  std::string older, newer;
};

void engine_fits(command_context& c, const engine_fits_options& o) {
  const auto older = describe_engines(c, o.older);
  if (!older) return c.fail_to_ask("describe " + o.older, older.error());
  const auto newer = describe_engines(c, o.newer);
  if (!newer) return c.fail_to_ask("describe " + o.newer, newer.error());
  const auto misfits = find_misfits(older->at("engines"), newer->at("engines"));
  if (!misfits) return c.fail("compare them", misfits.error());
  for (const auto& [name, described] : {std::tie(o.older, older), std::tie(o.newer, newer)})
    if (std::ranges::any_of(described->at("engines"), [](const json& e) { return e.contains("hides_objects"); }))
      c.err << "hanse: the continuations and states of objects are not compared, because " << name
            << " was described from another node; for that, save its description at its own node\n";
  c.print({{"fits", misfits->empty()}, {"misfits", *misfits}}, [&] {
    for (const auto& misfit : *misfits) c.out << misfit << '\n';
    c.out << o.newer << (misfits->empty() ? " can" : " cannot") << " replace " << o.older << " node by node\n";
  });
  if (!misfits->empty()) c.exit_code = exit_failed;
}

struct engine_generate_options {
  std::string what, out, type;
  std::vector<std::string> without;
};

/// Returns the code for the engine of this type, or for the only one.
expected<contract::generated_code> code_for(const json& engines, const engine_generate_options& o) {
  std::vector<std::string> types;
  std::vector<const json*> chosen;
  for (const auto& e : engines) {
    types.push_back(printable(field(e, "type")));
    if (o.type.empty() || o.type == field(e, "type")) chosen.push_back(&e);
  }
  if (chosen.size() != 1)
    return error{errc::bad_value, o.what + " has the engines " + joined(types) + "; choose one with --type"};
  HANSE_TRY(const auto protocol, parse_protocol_id(field(*chosen[0], "protocol")));
  contract::interface engine;
  if (const auto read = read_interface(engine, to_line(*chosen[0]), field(*chosen[0], "language") != "python"); !read)
    return error{errc::bad_value,
                 o.what + " is not what `hanse --json engine describe` prints: " + read.error().detail};
  for (const auto& name : o.without)
    if (std::erase_if(engine.handlers, [&name](const auto& h) { return h.name == name || h.full_name == name; }) == 0)
      return error{errc::not_found, o.what + " has no handler " + name + "; see `hanse engine describe`"};
  if (engine.handlers.empty()) return error{errc::not_found, "no handler of " + o.what + " is left to write"};
  auto code = (o.out.ends_with(".py") ? contract::python_module : contract::cpp_header)(engine, protocol);
  if (code.failures.empty()) return code;
  return error{errc::bad_type, "it would lack the handler " + joined(code.failures, "; and the handler ") +
                                   "; to leave a handler out, pass --without NAME"};
}

void engine_generate(command_context& c, const engine_generate_options& o) {
  if (!o.out.ends_with(".py") && !o.out.ends_with(".hpp") && !o.out.ends_with(".h"))
    return c.usage_error("--out needs a file that ends with .hpp for C++, or with .py for Python");
  const auto described = describe_engines(c, o.what);
  if (!described) return c.fail_to_ask("describe " + o.what, described.error());
  const auto code = code_for(described->at("engines"), o);
  if (!code) return c.fail("generate " + o.out, code.error());
  for (const auto& note : code->notes) c.err << "hanse: the handler " << printable(note) << '\n';
  // The file may be a program that somebody has written, with a name like that of its interface.
  if (const auto before = read_text_file(o.out, json_file_size_max);
      before && !before->contains("`hanse engine generate`"))
    return c.fail("generate " + o.out, {errc::already_exists, "this command has not written that file"});
  if (const auto written = replace_file(o.out, code->text); !written) return c.fail("write " + o.out, written.error());
  c.print({{"file", o.out}, {"left_out", o.without}}, [&] { c.out << "wrote " << o.out << '\n'; });
}

} // namespace

void add_interface_commands(CLI::App& engine, command_context& context) {
  const auto* help = "A running engine, a plug-in (.so), a Python module (.py), or a saved description (.json)";
  auto [describe, what] = add_command(
      engine, context, "describe", "Show the handlers of an engine, with the names and types of their fields",
      engine_describe, "Example:\n  hanse --json engine describe build/jobs.so > released.json");
  describe.add_option("WHAT", what, help)->required();

  auto [fits, f] = add_command(engine, context, "fits", "Check that a new version of an engine works with the old one",
                               engine_fits, "Example:\n  hanse engine fits ./released.json build/jobs.so");
  fits.add_option("OLD", f.older, help)->required();
  fits.add_option("NEW", f.newer, "The same for the new version")->required();

  auto [generate, g] =
      add_command(engine, context, "generate", "Write the C++ header or the Python module of an interface",
                  engine_generate, "Example:\n  hanse engine generate farm/lots --out lots_api.py");
  generate.add_option("WHAT", g.what, help)->required();
  generate.add_option("--out", g.out, "The file to write: NAME.hpp or NAME.py")->type_name("FILE")->required();
  generate.add_option("--type", g.type, "The type of the engine, if a plug-in or a module has several");
  generate.add_option("--without", g.without, "Leave this handler out; repeat it for several")
      ->type_name("NAME")
      ->allow_extra_args(false);
}

} // namespace hanse::app
