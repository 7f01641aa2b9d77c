using System;
using System.Collections.Generic;
using System.Globalization;
using System.Linq;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace Ticketing.Tests
{
    /// <summary>Lists all that programs can use of the libraries, for public-api.txt.</summary>
    internal static class PublicApi
    {
        private const BindingFlags Declared = BindingFlags.DeclaredOnly | BindingFlags.Public | BindingFlags.NonPublic
            | BindingFlags.Instance | BindingFlags.Static;

        internal static IEnumerable<string> Entries() =>
            from assembly in new[] { "Ticketing", "Ticketing.AspNetCore", "Ticketing.DistributedLock" }
            from type in Assembly.Load(assembly).GetExportedTypes()
            from entry in Entries(type).Prepend($"{Kind(type)} in {assembly}")
            select $"{Name(type)}: {entry}";

        // Each base type is an entry of its own, so that a type may gain one.
        private static IEnumerable<string> Entries(Type type)
        {
            for (Type? parent = type.BaseType; parent != null && IsOfInterest(parent); parent = parent.BaseType)
            {
                yield return $"is a {Name(parent)}";
            }

            foreach (Type face in type.GetInterfaces().Except(type.BaseType?.GetInterfaces() ?? Type.EmptyTypes))
            {
                yield return $"is a {Name(face)}";
            }

            foreach (FieldInfo field in type.GetFields(Declared).Where(IsVisible))
            {
                string mark = (field.IsStatic ? "static " : "") + (field.IsInitOnly ? "readonly " : "");
                yield return field.IsLiteral
                    ? $"const {Name(field.FieldType)} {field.Name} = {Text(field.GetRawConstantValue())}"
                    : $"{mark}{Name(field.FieldType)} {field.Name}";
            }

            // A further member breaks the programs that handle them all.
            if (type.IsEnum)
            {
                yield return $"exactly {{{string.Join(", ", type.GetEnumNames().OrderBy(name => name, StringComparer.Ordinal))}}}";
            }

            MethodBase[] methods = type.GetMembers(Declared).OfType<MethodBase>().Where(IsVisible).ToArray();
            foreach (MethodBase method in methods)
            {
                yield return Signature(method);
            }

            // A further abstract method breaks the programs that implement the type.
            if (type.IsInterface || (type.IsAbstract && methods.Any(method => method.IsConstructor)))
            {
                yield return $"{methods.Count(method => method.IsAbstract)} abstract methods";
            }
        }

        private static bool IsOfInterest(Type parent) => parent != typeof(object) && parent != typeof(ValueType);

        private static bool IsVisible(FieldInfo field) => field.IsPublic || field.IsFamily || field.IsFamilyOrAssembly;

        private static bool IsVisible(MethodBase method) => method.IsPublic || method.IsFamily || method.IsFamilyOrAssembly;

        private static string Kind(Type type) =>
            type.IsEnum ? "enum"
            : type.IsInterface ? "interface"
            : type.IsValueType ? "struct"
            : (type.IsAbstract ? "abstract " : "") + (type.IsSealed ? "sealed " : "") + "class";

        private static string Signature(MethodBase method)
        {
            string marks = (method.IsPublic ? "" : "protected ")
                + (method.IsStatic ? "static " : "")
                + (method.IsAbstract ? "abstract " : method.IsVirtual && !method.IsFinal ? "virtual " : "");
            string result = method is MethodInfo info ? Name(info.ReturnType) + " " : "";
            string generics = method.IsGenericMethod ? Arguments(method.GetGenericArguments()) : "";
            string receiver = method.IsDefined(typeof(ExtensionAttribute)) ? "this " : "";
            string parameters = string.Join(", ", method.GetParameters().Select(Parameter));
            return $"{marks}{result}{method.Name}{generics}({receiver}{parameters})";
        }

        private static string Parameter(ParameterInfo parameter) =>
            (parameter.IsOut ? "out " : "")
            + (parameter.IsDefined(typeof(ParamArrayAttribute)) ? "params " : "")
            + $"{Name(parameter.ParameterType)} {parameter.Name}"
            + (parameter.IsOptional ? $" = {Text(parameter.RawDefaultValue)}" : "");

        private static string Text(object? value) =>
            value is null ? "default" : Convert.ToString(value, CultureInfo.InvariantCulture)!;

        private static string Name(Type type) =>
            type.IsGenericType
                ? type.GetGenericTypeDefinition().FullName!.Split('`')[0] + Arguments(type.GetGenericArguments())
                : type.ToString();

        private static string Arguments(Type[] types) => $"<{string.Join(", ", types.Select(Name))}>";
    }
}
