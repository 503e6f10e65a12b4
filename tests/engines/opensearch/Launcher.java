import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import org.opensearch.Version;
import org.opensearch.common.settings.Settings;
import org.opensearch.env.Environment;
import org.opensearch.node.InternalSettingsPreparer;
import org.opensearch.node.Node;
import org.opensearch.plugins.PluginInfo;

/**
 * Runs a node of OpenSearch out of the jars of its Maven artifacts: what a distribution keeps as modules in folders
 * stands on the class path here. Settings are in config/opensearch.yml of the folder that is named. Further arguments
 * are the classes of plugins, for OpenSearch 2.
 */
public final class Launcher {
    private static final List<String> MODULES = List.of(
        "org.opensearch.transport.Netty4",
        "org.opensearch.analysis.common.CommonAnalysis",
        "org.opensearch.index.mapper.MapperExtras",
        "org.opensearch.index.reindex.Reindex");

    /** The result has no element type, because OpenSearch 2 takes classes and OpenSearch 3 takes descriptors. */
    private static Collection modules(List<String> plugins) throws ClassNotFoundException {
        Collection<Object> modules = new ArrayList<>();
        for (String name : MODULES) {
            modules.add(Version.CURRENT.major < 3
                ? Class.forName(name + "Plugin")
                : new PluginInfo(name, name, "NA", Version.CURRENT, "21", name + "ModulePlugin", List.of(), false));
        }
        for (String name : plugins) {
            modules.add(Class.forName(name));
        }
        return modules;
    }

    private static final class Server extends Node {
        Server(Environment environment, List<String> plugins) throws ClassNotFoundException {
            super(environment, modules(plugins), true);
        }
    }

    public static void main(String[] arguments) throws Exception {
        Path home = Path.of(arguments[0]);
        Settings settings = Settings.builder().put("path.home", home).build();
        Node node = new Server(InternalSettingsPreparer.prepareEnvironment(
            settings, Map.of(), home.resolve("config"), () -> "holdfast"), List.of(arguments).subList(1, arguments.length));
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            try {
                node.close();
            } catch (Exception e) {
                e.printStackTrace();
            }
        }));
        node.start();
        Thread.currentThread().join();
    }
}
