# frozen_string_literal: true

require "rbs"
require_relative "../lib/ticketing/testing"

# Lists the public API, one entry a line, so that a compatible change only adds lines. The signatures say
# what is public, and its types. Parameters, ancestors and values are those of the loaded library.
module PublicApi
  SIGNATURES = File.expand_path("../sig/ticketing.rbs", __dir__)
  # Only the library's own tests pass it.
  UNLISTED_KEYWORD = :timing
  REQUIRED = %i[req keyreq].freeze

  module_function

  def all
    _buffer, _directives, declarations = RBS::Parser.parse_signature(File.read(SIGNATURES))
    declarations.flat_map { |node| entries(Object, node) }
  end

  def entries(owner, node)
    case node.class.name.split("::").last
    when "Module", "Class" then module_entries(owner.const_get(node.name.name, false), node)
    when "Interface" then node.members.map { |member| "interface #{node.name} needs #{member.name}" }
    when "Constant" then constant_entries(owner, node)
    when "TypeAlias" then node.type.to_s.split(" | ").map { |type| "type #{node.name}: #{type}" }
    when "AttrReader" then ["#{owner}##{owner.public_instance_method(node.name).name} () -> #{node.type}"]
    when "MethodDefinition" then method_entries(owner, node)
    else abort "#{SIGNATURES} has a #{node.class}: teach #{__FILE__} to list it"
    end
  end

  def module_entries(owner, node)
    ancestors = owner.ancestors - [owner] - Object.ancestors
    ["#{owner} #{owner.class.name.downcase}", *ancestors.map { |ancestor| "#{owner} < #{ancestor}" },
     *node.members.flat_map { |member| entries(owner, member) }]
  end

  def constant_entries(owner, node)
    name = "#{owner}::#{node.name}"
    value = Object.const_get(name)
    values = if value.is_a?(Hash)
               value.map { |key, element| "#{name}[#{key.inspect}] = #{element.inspect}" }
             else
               node.name.name == :VERSION ? [] : ["#{name} = #{value.inspect}"]
             end
    ["#{name}: #{node.type}", *values]
  end

  def method_entries(owner, node)
    name = "#{owner}#{node.singleton? ? "." : "#"}#{node.name}"
    types = node.overloads.map(&:method_type)
    parameter_entries(name, loaded_method(owner, node)) + types.flat_map { |type| type_entries(name, type) }
  end

  def loaded_method(owner, node)
    return owner.public_method(node.name) if node.singleton?

    node.name == :initialize ? owner.instance_method(node.name) : owner.public_instance_method(node.name)
  end

  # Callers do not see the names of positional parameters.
  def parameter_entries(name, method)
    parameters = method.parameters.reject { |kind, word| kind == :block || word == UNLISTED_KEYWORD }
    texts = parameters.each_with_index.map do |(kind, word), index|
      [kind, { key: "#{word}:", keyreq: "#{word}:", keyrest: "**", rest: "*" }.fetch(kind, "_#{index + 1}")]
    end
    required, optional = texts.partition { |kind, _| REQUIRED.include?(kind) }
    ["#{name} requires (#{required.map(&:last).join(", ")})",
     *optional.map { |_, text| "#{name} accepts #{text}" }]
  end

  def type_entries(name, overload)
    function = overload.type
    required = function.required_positionals.map(&:type) +
               function.required_keywords.map { |word, parameter| "#{word}: #{parameter.type}" }
    optional = function.optional_positionals.each_with_index.map { |one, index| "#{index}: #{one.type}" } +
               function.optional_keywords.except(UNLISTED_KEYWORD).map { |word, one| "#{word}: #{one.type}" }
    block = overload.block && " { (#{overload.block.type.param_to_s}) -> #{overload.block.type.return_type} }"
    ["#{name} (#{required.join(", ")})#{block} -> #{function.return_type}",
     *optional.map { |text| "#{name} optional #{text}" }]
  end
end

puts PublicApi.all
