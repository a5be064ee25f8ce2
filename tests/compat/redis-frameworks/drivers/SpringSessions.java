import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.session.FindByIndexNameSessionRepository;
import org.springframework.session.Session;
import org.springframework.session.SessionRepository;
import org.springframework.session.data.redis.config.annotation.web.http.EnableRedisHttpSession;
import org.springframework.session.data.redis.config.annotation.web.http.EnableRedisIndexedHttpSession;
import org.springframework.session.events.AbstractSessionEvent;

/** Runs one application for each of the three Redis URLs in the arguments, with both of Spring Session's repositories. */
public class SpringSessions {
    @EnableRedisHttpSession
    static class Plain {}

    @EnableRedisIndexedHttpSession
    static class Indexed {}

    static final Set<List<String>> EVENTS = ConcurrentHashMap.newKeySet();

    public static void main(String[] urls) throws InterruptedException {
        Checks.exitOnFailure();
        visitAndLogOut(Arrays.stream(urls).map(url -> start(Plain.class, url)).toList());
        var indexed = Arrays.stream(urls).map(url -> start(Indexed.class, url)).toList();
        awaitEvent(urls, "SessionDeletedEvent", visitAndLogOut(indexed));

        Session session = indexed.get(0).createSession();
        session.setAttribute(FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME, "ann");
        indexed.get(0).save(session);
        awaitEvent(urls, "SessionCreatedEvent", session.getId());
        var index = (FindByIndexNameSessionRepository<Session>) indexed.get(1);
        Checks.equal(index.findByPrincipalName("ann").keySet(), Set.of(session.getId()));
        session.setMaxInactiveInterval(Duration.ofSeconds(2));
        indexed.get(0).save(session);
        awaitEvent(urls, "SessionExpiredEvent", session.getId());
        Checks.equal(index.findByPrincipalName("ann").keySet(), Set.of());
        System.exit(0);
    }

    @SuppressWarnings("unchecked")
    static SessionRepository<Session> start(Class<?> configuration, String url) {
        var context = new AnnotationConfigApplicationContext();
        context.registerBean(LettuceConnectionFactory.class, () -> new LettuceConnectionFactory(LettuceConnectionFactory.createRedisConfiguration(url)));
        context.register(configuration);
        context.addApplicationListener(event -> {
            if (event instanceof AbstractSessionEvent change) EVENTS.add(List.of(url, change.getClass().getSimpleName(), change.getSessionId()));
        });
        context.refresh();
        return context.getBean(SessionRepository.class);
    }

    /** Returns the ID of the deleted session. */
    static String visitAndLogOut(List<SessionRepository<Session>> repositories) {
        Session session = repositories.get(0).createSession();
        for (int visit = 0; visit < 30; visit++) {
            session.setAttribute("visits", visit);
            repositories.get(visit % 3).save(session);
            session = repositories.get((visit + 1) % 3).findById(session.getId());
            Checks.equal(session.getAttribute("visits"), visit);
        }
        String oldId = session.getId();
        String id = session.changeSessionId();
        repositories.get(0).save(session);
        Checks.equal(repositories.get(1).findById(oldId), null);
        Checks.equal(repositories.get(1).findById(id).getAttribute("visits"), 29);
        repositories.get(2).deleteById(id);
        Checks.equal(repositories.get(0).findById(id), null);
        return id;
    }

    static void awaitEvent(String[] urls, String event, String id) throws InterruptedException {
        for (String url : urls) Checks.until(event + " at " + url, () -> EVENTS.contains(List.of(url, event, id)));
    }
}
