#!/usr/bin/env bash
# Installs the package from its folder in an empty project and runs the README's program: try-package.sh DIR
. "$(dirname "$0")/../../scripts/try-package.sh"
. "$client/scripts/env.sh"
program Program.cs
export NUGET_PACKAGES="$work/installed"
cat >nuget.config <<XML
<configuration>
  <packageSources>
    <clear />
    <add key="packages" value="$packages" />
  </packageSources>
</configuration>
XML
cat >Example.csproj <<XML
<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup>
    <OutputType>Exe</OutputType>
    <TargetFramework>net10.0</TargetFramework>
    <ImplicitUsings>enable</ImplicitUsings>
    <UseAppHost>false</UseAppHost>
  </PropertyGroup>
  <ItemGroup>
    <PackageReference Include="ticketing-client" Version="$version" />
  </ItemGroup>
</Project>
XML
dotnet build "${BUILD_FLAGS[@]}" >&2
dotnet bin/Debug/net10.0/Example.dll

# The same with the provider for DistributedLock, whose dependency is the stand-in.
stand_in="$work/obj/stand-in"
mkdir "$stand_in"
cp "$client"/distributed-lock/interfaces/*.{cs,csproj,snk} "$client/Directory.Build.props" "$stand_in"
dotnet pack "${BUILD_FLAGS[@]}" --output "$stand_in" "$stand_in" >&2
sed -i "s|<clear />|&<add key=\"stand-in\" value=\"$stand_in\" />|" nuget.config
sed -i 's|"ticketing-client"|"ticketing-client-distributedlock"|' Example.csproj
rm Program.cs
client="$client/distributed-lock" program Provider.cs
dotnet build "${BUILD_FLAGS[@]}" >&2
dotnet bin/Debug/net10.0/Example.dll
